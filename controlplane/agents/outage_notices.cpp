// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/agents/outage_notices.h"

#include <algorithm>

#include "dataplane/stages/rewrite.h"
#include "routing/frame/answer_flags.h"
#include "routing/frame/own_frame.h"

namespace posthaste::controlplane {

namespace {

constexpr std::uint64_t kOutageNoticeCopies = 5;  // notices are not acknowledged
constexpr std::uint64_t kOutageNoticeIntervalMs = 500;
constexpr std::size_t kOutageNoticesPerTurn = 512;
constexpr std::size_t kOutageBucketsPerTurn = 512;
constexpr std::size_t kOutageNoticesQueued = 16'384;  // then the scan pauses
constexpr std::size_t kClosedAgentsPerTurn = 256;

bool may_subscribe(const routing::AgentRecord& agent) {
    return agent.registration.is_extended && !agent.offers.empty();
}

}  // namespace

void OutageNotices::notify(const routing::AgentRecord& agent, std::uint64_t now_ms) {
    if (may_subscribe(agent)) {
        for (std::uint64_t copy = 0; copy < kOutageNoticeCopies; ++copy) {
            due_.emplace(now_ms + copy * kOutageNoticeIntervalMs, agent.registration.agent);
        }
    }
}

void OutageNotices::note_closed_port(const routing::AgentRecord& agent) {
    const routing::Registration& held = agent.registration;
    if (may_subscribe(agent)) {
        const bool is_stopped = agent.state() == routing::AgentState::stopped;
        closed_.try_emplace(held.agent,
                            ClosedAgent{held.endpoint, held.credentials.process, is_stopped});
    }
}

bool OutageNotices::check_closed(const routing::AgentId& id,
                                 ClosedAgent& closed,
                                 std::uint64_t now_ms) {
    const routing::AgentRecord* const agent = rib_.find_agent(id);
    if (agent == nullptr) {
        return false;
    }
    if (agent->state() == routing::AgentState::stopped) {
        closed.was_stopped = true;
        return true;
    }
    const routing::Registration& held = agent->registration;
    const bool is_same_process = held.credentials.owner.is_none()
                                     ? held.endpoint == closed.endpoint
                                     : held.credentials.process == closed.process;
    if (closed.was_stopped && is_same_process) {
        notify(*agent, now_ms);
    }
    return false;
}

void OutageNotices::turn(std::uint64_t now_ms) {
    auto next = closed_.upper_bound(last_checked_);
    for (std::size_t checks = std::min(closed_.size(), kClosedAgentsPerTurn); checks > 0;
         --checks) {
        next = next == closed_.end() ? closed_.begin() : next;
        last_checked_ = next->first;
        next =
            check_closed(next->first, next->second, now_ms) ? std::next(next) : closed_.erase(next);
    }
    if (is_notifying_all() && due_.size() < kOutageNoticesQueued) {
        scan_agents(now_ms);
    }
    std::size_t left = due_.empty() ? 0 : std::min(kOutageNoticesPerTurn, io_.room_to_originate());
    for (; left > 0 && !due_.empty() && due_.begin()->first <= now_ms; --left) {
        if (const routing::AgentRecord* const agent = rib_.find_agent(due_.begin()->second)) {
            send(agent->registration);
        }
        due_.erase(due_.begin());
    }
}

void OutageNotices::scan_agents(std::uint64_t now_ms) {
    const routing::Rib::Agents& agents = rib_.agents();
    if (agents.bucket_count() != bucket_count_) {  // a rehash has moved the agents
        notify_all();
    }
    const std::size_t end = std::min(bucket_count_, next_bucket_ + kOutageBucketsPerTurn);
    for (; next_bucket_ < end; ++next_bucket_) {
        for (auto at = agents.begin(next_bucket_); at != agents.end(next_bucket_); ++at) {
            notify(at->second, now_ms);
        }
    }
}

void OutageNotices::send(const routing::Registration& agent) {
    constexpr auto kCode = routing::ErrorCode::unauthorised;
    constexpr std::uint16_t kFlags = routing::flag::extended | routing::answer_flag::unreachable;
    const routing::Endpoint& at = agent.endpoint;
    if (const auto hop = dataplane::hop_to_agent(publisher_.state().ports[at.port], at)) {
        routing::WireHeader header{};
        header.type = static_cast<std::uint8_t>(routing::Type::error);
        header.performative = static_cast<std::uint8_t>(kCode);
        header.flags = kFlags;
        header.destination = agent.agent;
        const auto text = routing::error_tlv(kCode, "this agent was unreachable");
        io_.originate(at.port, routing::write_own_frame(*hop, header, text));
    }
}

}  // namespace posthaste::controlplane
