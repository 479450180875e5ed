// SPDX-License-Identifier: BSD-3-Clause
// Ownership: probes holders, and asks and answers other routers.
#include <iterator>

#include "controlplane/config/port_addresses.h"
#include "controlplane/identity/ownership.h"

namespace posthaste::controlplane {

using gossip::claims::HolderAnswer;
using gossip::claims::HolderQuestion;

Ownership::Contest* Ownership::find_contest(const routing::AgentId& agent,
                                            const Contender& contender) {
    for (auto [at, end] = contests_.equal_range(agent); at != end; ++at) {
        if (at->second.contender == contender) {
            return &at->second;
        }
    }
    return nullptr;
}

Ownership::Contest* Ownership::open_contest(const routing::AgentId& agent,
                                            const Contender& contender,
                                            const routing::Requester& requester,
                                            std::uint64_t now_ms) {
    OpenContests& open = contests_by_port_[{contender.from.port, contender.router}];
    // Another router has applied the shares before it asks.
    open.requesters.set_percent(
        contender.from.port == kAtOtherRouter ? 0 : config_.agents.reserve_percent);
    if (!open.requesters.may_add(requester, kContestsPerPort - open.count) ||
        contests_.count(agent) >= kContestsPerId) {
        return nullptr;
    }
    ++open.count;
    open.requesters.add(requester);
    Contest& contest = contests_.emplace(agent, Contest{contender, now_ms, ++questions_})->second;
    contest.requester = requester;
    return &contest;
}

void Ownership::note_host(std::uint16_t port, const routing::IpAddress& ip) {
    if (!contests_.empty()) {
        hosts_.emplace(port, ip);
    }
}

void Ownership::take(const gossip::claims::HolderMessage& message, std::uint64_t now_ms) {
    if (const auto* const answer = std::get_if<HolderAnswer>(&message.body)) {
        for (auto [at, end] = contests_.equal_range(answer->agent); at != end; ++at) {
            const auto asked = at->second.questions.find(message.peer);
            if (at->second.number == answer->number && asked != at->second.questions.end()) {
                asked->second.answer = *answer;
            }
        }
        return;
    }
    const auto& question = std::get<HolderQuestion>(message.body);
    const Contender contender{{.ip = question.ip,
                               .udp_port = question.udp_port,
                               .mac = question.mac,
                               .port = kAtOtherRouter},
                              question.key,
                              question.multi,
                              question.on_link,
                              message.peer};
    if (Contest* const contest = open_contest(question.agent, contender, {}, now_ms)) {
        contest->number = question.number;
    } else {
        cluster_->send(
            {message.peer,
             HolderAnswer{question.number, question.agent, HolderVerdict::unsure, "an agent"}});
    }
}

bool Ownership::probes(const Contest& contest, const routing::AgentRecord& holder) {
    return contest.probe && contest.probe->holder == holder.registration.endpoint &&
           contest.probe->owner == holder.registration.credentials.owner;
}

// A round ends only in a turn of its own. So a pause of this router is no silence of the holder.
void Ownership::probe(const routing::AgentRecord& holder, Contest& contest, std::uint64_t now_ms) {
    if (judge_here(holder, contest).verdict) {
        return;
    }
    const routing::Registration& held = holder.registration;
    const routing::Endpoint& at = held.endpoint;
    const std::uint32_t heard = last_heard_of(holder, observers_.last_heard);
    const bool begins = !probes(contest, holder);
    if (begins) {
        contest.probe = Probe{at,
                              held.credentials.owner,
                              heard,
                              observers_.frames_lost(at.port),
                              {.has_key = !held.credentials.owner.is_none(),
                               .on_link = is_on_link(config_.ports[at.port], at.ip),
                               .shares_host = routing::same_host(at, contest.contender.from)}};
    }
    Probe& running = *contest.probe;
    ProbeFindings& found = running.findings;
    found.heard = static_cast<std::int32_t>(heard - running.heard_ms) > 0;
    found.port_closed = holder.unreachable;
    found.host_answered |= hosts_.contains({at.port, at.ip});
    if (now_ms < running.round_ends_ms) {
        return;
    }
    if (!begins) {
        ++found.rounds;
        found.frames_lost = observers_.frames_lost(at.port) != running.frames_lost;
    }
    running.round_ends_ms = now_ms + kProbeRoundMs;
    if (!verdict_of(found)) {
        // A client without a key hands each such error to its program.
        output_.probes.push_back(
            {held.agent,
             at,
             begins || found.has_key ? conflict_text(socket_text(at), contest.contender) : ""});
    }
}

bool Ownership::advance(const routing::AgentId& agent, Contest& contest, std::uint64_t now_ms) {
    if (now_ms < contest.begins_ms || contest.frame.empty()) {
        return now_ms < contest.begins_ms;
    }
    const IdHolders holders = holders_of(agent);
    if (holders.here != nullptr) {
        probe(*holders.here, contest, now_ms);
    }
    const Contender& who = contest.contender;
    for (const RemoteHolder& holder : holders.elsewhere) {
        if (!contest.questions.contains(holder.router) &&
            !judge_elsewhere(holder, contest, now_ms).verdict) {
            contest.questions[holder.router].asked_ms = now_ms;
            cluster_->send({holder.router,
                            HolderQuestion{contest.number,
                                           agent,
                                           who.key,
                                           who.from.ip,
                                           who.from.mac,
                                           who.from.udp_port,
                                           who.multi,
                                           who.on_link}});
        }
    }
    if (judge(holders, contest, now_ms).verdict) {
        output_.decided.push_back({who.from.port, std::exchange(contest.frame, {})});
    }
    return true;
}

bool Ownership::advance_for_router(const routing::AgentId& agent,
                                   Contest& contest,
                                   std::uint64_t now_ms) {
    const routing::AgentRecord* const holder = rib_.find_agent(agent);
    Judgement found;
    if (holder != nullptr && !yields_at_once(*holder, contest.contender)) {
        if (is_released({holder}, agent)) {
            released_.erase(agent);
        } else {
            probe(*holder, contest, now_ms);
            found = judge_here(*holder, contest);
        }
        if (found.verdict == HolderVerdict::yields) {  // its epoch could outrank the new session
            static_cast<void>(rib_.deregister_agent(agent, nullptr));
        }
    }
    if (!found.verdict) {
        return true;
    }
    if (found.verdict != HolderVerdict::yields) {
        note_conflict(
            {agent, conflict_text(found.holder, contest.contender), now_ms, found.keyless});
    }
    cluster_->send({contest.contender.router,
                    HolderAnswer{contest.number, agent, *found.verdict, found.holder}});
    return false;
}

OwnershipOutput Ownership::turn(std::uint64_t now_ms) {
    constexpr std::size_t kContestsPerMs = 100;  // keeps them to a small part of this thread's time
    if (now_ms < next_turn_ms_) {
        return {};
    }
    next_turn_ms_ = now_ms + 1 + contests_.size() / kContestsPerMs;
    released_.expire(kReleaseMs, now_ms);
    for (auto at = contests_.begin(); at != contests_.end();) {
        const std::uint16_t port = at->second.contender.from.port;
        const bool goes_on = port == kAtOtherRouter
                                 ? advance_for_router(at->first, at->second, now_ms)
                                 : advance(at->first, at->second, now_ms);
        if (!goes_on) {
            OpenContests& open = contests_by_port_[{port, at->second.contender.router}];
            --open.count;
            open.requesters.remove(at->second.requester);
        }
        at = goes_on ? std::next(at) : contests_.erase(at);
    }
    hosts_.clear();
    return std::exchange(output_, {});
}

}  // namespace posthaste::controlplane
