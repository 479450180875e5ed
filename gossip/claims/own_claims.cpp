// SPDX-License-Identifier: BSD-3-Clause
#include "gossip/claims/own_claims.h"

#include <algorithm>
#include <limits>
#include <tuple>

#include "gossip/claims/set_text.h"

namespace posthaste::gossip::claims {

namespace {

constexpr std::size_t kDueAtOnce = 1'024;  // sessions closed per call
constexpr std::size_t kLookedAt = 1'024;   // withdrawn records checked per call
constexpr std::uint64_t kRestoredAgeMs = 3'650ULL * 86'400'000;  // older than any other session

}  // namespace

OwnClaims::OwnClaims(ClaimStore& store, const OwnOptions& options)
    : store_(store),
      options_(options),
      clock_(options.skew_max_ms),
      moves_(options.moves, store.table().hash()),
      loads_(0, routing::KeyedIdHash{store.table().hash()}),
      superseded_(0, routing::KeyedIdHash{store.table().hash()}) {}

std::expected<AttachOutcome, Refusal> OwnClaims::refuse(Refusal why) {
    ++counts_.refused;
    counts_.frozen += why == Refusal::frozen ? 1 : 0;
    return std::unexpected(why);
}

std::optional<Refusal> OwnClaims::lack_of_room(const routing::AgentId& agent,
                                               const Attachment& attachment) const {
    if (!key_fits(RecordKind::claim, agent)) {
        return Refusal::bad_key;
    }
    if (!make_a_set(attachment.offers)) {
        return Refusal::bad_set;
    }
    // With room for a new claim and a new set, it does not matter what the store has.
    const std::uint32_t room = store_.room_for_own(agent, attachment.few_at_port);
    if (room >= 2 &&
        store_.has_room_for_own_set(set_text_bytes(attachment.offers), attachment.few_at_port)) {
        return std::nullopt;
    }
    // An agent or set with a record, even a withdrawn one, needs no new record. So claims can be
    // updated even if the store is full.
    const std::string set = set_text(attachment.offers);
    const std::uint64_t hash = store_.sets().hash_of(set);
    const std::uint32_t records = (store_.has_own_record(agent) ? 0 : 1) +
                                  (set.empty() || store_.has_own_record(set_key(hash)) ? 0 : 1);
    if (room < records) {
        return Refusal::store_full;
    }
    if (!set.empty() && store_.sets().find(hash) == CapabilitySets::kNone &&
        !store_.has_room_for_own_set(set.size(), attachment.few_at_port)) {
        return Refusal::sets_full;
    }
    return std::nullopt;
}

bool OwnClaims::goes_on(const routing::AgentId& agent,
                        const Attachment& attachment,
                        const std::optional<Entry>& before,
                        std::uint64_t now_ms) const {
    const bool comes_here = before && before->body.multi && !attachment.multi;
    // It has raised its epoch for another router, of which this one may not have heard.
    const bool was_away = before && attachment.new_session && !attachment.restored &&
                          !attachment.owner.is_none() && attachment.epoch > before->body.epoch;
    return before && !comes_here && !was_away &&
           !(attachment.new_session && begins_anew(agent, now_ms));
}

bool OwnClaims::moves_here(const Winner& other, const Attachment& attachment) const {
    return other.router != store_.self() && !(attachment.multi && other.body.multi);
}

bool OwnClaims::counts_as_move(const Winner& other, const Attachment& attachment) const {
    return attachment.owner.is_none() && moves_here(other, attachment) &&
           store_.is_eligible(other.router);
}

std::optional<Refusal> OwnClaims::refusal_of(const routing::AgentId& agent,
                                             const Attachment& attachment,
                                             std::uint64_t now_ms) const {
    if (const auto lack = lack_of_room(agent, attachment)) {
        return lack;
    }
    if (goes_on(agent, attachment, store_.own(agent), now_ms) || !moves_.refuses(agent, now_ms)) {
        return std::nullopt;
    }
    const auto claims = store_.claims_of(agent);
    const bool moved = std::any_of(claims.begin(), claims.end(), [&](const Winner& claim) {
        return counts_as_move(claim, attachment);
    });
    return moved ? std::optional(Refusal::frozen) : std::nullopt;
}

std::expected<AttachOutcome, Refusal> OwnClaims::attach(const routing::AgentId& agent,
                                                        const Attachment& attachment,
                                                        std::uint64_t now_ms) {
    if (const auto lack = lack_of_room(agent, attachment)) {
        return refuse(*lack);
    }
    std::string text = set_text(attachment.offers);
    const std::optional<Entry> before = store_.own(agent);
    const std::uint64_t set = store_.sets().hash_of(text);
    auto body = make_body(agent, attachment, before, now_ms);
    if (!body) {
        return refuse(body.error());
    }
    body->capabilities = set;
    if (before && before->body == *body) {
        ++counts_.refreshed;
        return AttachOutcome::refreshed;
    }
    if (set != 0 && store_.own_set_users(set) == 0 && !store_.own(set_key(set))) {
        Entry record;
        record.kind = RecordKind::capability_set;
        record.key = set_key(set);
        record.set = std::move(text);
        store_.write(std::move(record), now_ms);
    }
    Entry claim;
    claim.key = agent;
    claim.body = *body;
    claim.load = before ? before->load : attachment.load;
    store_.write(std::move(claim), now_ms);
    if (before && before->body.since != body->since) {
        superseded_.erase(agent);
    }
    if (before) {
        drop_unused_set(before->body.capabilities, now_ms);
    }
    ++(before ? counts_.changed : counts_.attached);
    return before ? AttachOutcome::changed : AttachOutcome::attached;
}

// Everything except the capabilities.
std::expected<ClaimBody, Refusal> OwnClaims::make_body(const routing::AgentId& agent,
                                                       const Attachment& attachment,
                                                       const std::optional<Entry>& before,
                                                       std::uint64_t now_ms) {
    ClaimBody body{.state = attachment.state,
                   .sticky = attachment.sticky,
                   .multi = attachment.multi,
                   .epoch = attachment.epoch,
                   .owner = attachment.owner,
                   .tenant = attachment.tenant,
                   .extended = attachment.extended,
                   .reports_outages = attachment.reports_outages,
                   .subscribes = routing::has_subscription(attachment.offers)};
    // Each process counts its epochs from 0, and its key has shown that it may have the id. So the
    // session of an agent with a key is not outranked by the epoch of an earlier one.
    const auto keep_up_with = [&body](const ClaimBody& earlier) {
        if (!body.owner.is_none() && !routing::go_together(body.multi, earlier.multi)) {
            body.epoch = std::max(body.epoch, earlier.epoch);
        }
    };
    if (goes_on(agent, attachment, before, now_ms)) {
        keep_up_with(before->body);
        body.mobility = before->body.mobility;
        body.since = before->body.since;
        return body;
    }
    started_ms_ = started_ms_.value_or(now_ms);
    if (attachment.restored) {
        clock_.witness(attachment.since, now_ms);
        body.mobility = std::max(attachment.moves, std::uint32_t{1});
        body.since = attachment.since != 0 ? attachment.since
                                           : (now_ms - std::min(now_ms, kRestoredAgeMs)) << 16 | 1;
        return body;
    }
    bool moved = false;
    bool counts = false;
    std::uint32_t seen = attachment.moves;
    for (const Winner& claim : store_.claims_of(agent)) {
        moved = moved || moves_here(claim, attachment);
        counts = counts || counts_as_move(claim, attachment);
        seen = std::max(seen, claim.body.mobility);
        keep_up_with(claim.body);
        clock_.witness(claim.body.since, now_ms);
    }
    for (const Withdrawal& earlier : store_.withdrawals_of(agent)) {
        clock_.witness(earlier.since(), now_ms);
    }
    if (moved) {
        if (counts && !moves_.note(agent, now_ms)) {
            return std::unexpected(Refusal::frozen);
        }
        ++counts_.moved_here;
        seen += seen < std::numeric_limits<std::uint32_t>::max() ? 1 : 0;
    }
    body.mobility = std::max(seen, std::uint32_t{1});
    body.since = clock_.next(now_ms);
    return body;
}

void OwnClaims::drop_unused_set(std::uint64_t hash, std::uint64_t now_ms) {
    if (hash == 0 || store_.own_set_users(hash) > 0) {
        return;
    }
    Entry gone;
    gone.kind = RecordKind::capability_set;
    gone.gone = true;
    gone.key = set_key(hash);
    store_.write(std::move(gone), now_ms);
}

bool OwnClaims::detach(const routing::AgentId& agent, std::uint64_t now_ms, std::uint64_t end) {
    const std::optional<Entry> before = store_.own(agent);
    if (!before || before->kind != RecordKind::claim) {
        return false;
    }
    Entry gone;
    gone.gone = true;
    gone.key = agent;
    gone.end = end;
    store_.write(std::move(gone), now_ms);
    drop_unused_set(before->body.capabilities, now_ms);
    loads_.erase(agent);
    superseded_.erase(agent);
    ++counts_.detached;
    return true;
}

void OwnClaims::end_of_rib(std::uint64_t now_ms) {
    if (store_.own(end_key()) || store_.room() == 0) {
        return;  // without this record, peers use the timeout
    }
    Entry end;
    end.kind = RecordKind::end_of_rib;
    end.key = end_key();
    store_.write(std::move(end), now_ms);
}

void OwnClaims::set_load(const routing::AgentId& agent, routing::Load load) {
    const auto row = store_.row(store_.self());
    if (store_.set_load(store_.self(), row->at.generation, agent, load)) {
        loads_[agent] = load;
    }
}

std::vector<std::pair<routing::AgentId, routing::Load>> OwnClaims::take_loads(
    std::size_t loads_max) {
    std::vector<std::pair<routing::AgentId, routing::Load>> taken;
    while (!loads_.empty() && taken.size() < loads_max) {
        taken.emplace_back(*loads_.begin());
        loads_.erase(loads_.begin());
    }
    return taken;
}

bool OwnClaims::defend(const Position& seen, std::uint64_t nonce) {
    const Position at = store_.row(store_.self())->at;
    const Generation above = generation_above(seen.generation, nonce);
    if (seen <= at || above <= at.generation) {
        return false;
    }
    store_.renew(above);
    ++counts_.renewals;
    return true;
}

bool OwnClaims::is_over(const routing::AgentId& agent) const {
    const auto found = superseded_.find(agent);
    return is_superseded(agent) || (found != superseded_.end() && has_left(agent, found->second));
}

bool OwnClaims::begins_anew(const routing::AgentId& agent, std::uint64_t now_ms) const {
    const auto own = store_.own(agent);
    if (is_over(agent) || (own && started_ms_ && own->body.since >> 16 < *started_ms_)) {
        return true;
    }
    if (own && !trusts(own->body, now_ms)) {  // restored from a run whose clock was ahead
        return true;
    }
    for (const Withdrawal& other : store_.withdrawals_of(agent)) {  // it was elsewhere meanwhile
        if (own && !own->body.multi && other.since() > own->body.since &&
            clock_.believes(other.since(), now_ms)) {
            return true;
        }
    }
    // The agent has been at a router since that is down, or that did not know of the session here.
    // That router must not get the agent back later.
    const auto claims = store_.claims_of(agent);
    return own && std::ranges::any_of(claims, [&](const Winner& claim) {
               return is_newer(claim, own->body, now_ms);
           });
}

// Ends with the next session here: that has a later time and more moves. So a time that cannot be
// true does not count.
bool OwnClaims::is_newer(const Winner& claim, const ClaimBody& own, std::uint64_t now_ms) const {
    const ClaimBody& there = claim.body;
    const bool later = there.since > own.since && trusts(there, now_ms);
    if (routing::go_together(there.multi, own.multi)) {
        return false;
    }
    if (claim.eligible) {
        return later && there.state == own.state;
    }
    return later || (there.sticky == own.sticky && there.epoch == own.epoch &&
                     there.mobility > own.mobility);
}

// Whether the claim that ended our session was withdrawn or is draining, and the agent has not
// returned here. Our claim would then win again.
bool OwnClaims::has_left(const routing::AgentId& agent, const Superseded& session) const {
    const auto own = store_.own(agent);
    const auto there = store_.find(session.by, agent);
    return session.newer && own && own->body.since == session.since &&
           store_.is_eligible(session.by) &&
           (!there || there->gone || there->body.state == routing::AgentState::draining);
}

// A move raises both the count and the time, if the router knows the last claim. So a session that
// is newer than the winning claim but has fewer moves began at a router that did not know it. So
// did a session of a new process that has the key, but not the epoch. True: the move is
// counted now, and our claim wins.
bool OwnClaims::claim_again(const routing::AgentId& agent, std::uint64_t now_ms) {
    const auto own = store_.own(agent);
    const auto best = store_.best(agent);
    const Precedence decided = decides({store_.self(), own->body}, {best->router, best->body});
    const bool is_new_process = decided == Precedence::epoch && !own->body.owner.is_none() &&
                                own->body.owner == best->body.owner;
    if (own->body.since <= best->body.since ||
        best->body.mobility == std::numeric_limits<std::uint32_t>::max() ||
        (decided != Precedence::mobility && !is_new_process)) {
        return false;
    }
    Entry claim;
    claim.key = agent;
    claim.body = own->body;
    claim.body.epoch = best->body.epoch;
    claim.body.mobility = std::max(own->body.mobility, best->body.mobility + 1);
    claim.load = own->load;
    store_.write(std::move(claim), now_ms);
    ++counts_.moved_here;
    return true;
}

bool OwnClaims::is_superseded(const routing::AgentId& agent) const {
    const auto own = store_.own(agent);
    const auto best = store_.best(agent);
    return own && own->kind == RecordKind::claim && best && best->router != store_.self() &&
           ends(*best, own->body);
}

// Whether another router's claim outranks our session, and would also if the agent were in the same
// state at both. A session that is draining or stopped does not end for one that is older. A
// stopped one ends for a later one with its key, whatever its epoch: its process is dead.
bool OwnClaims::ends(const Winner& claim, const ClaimBody& own) const {
    const bool has_successor = own.state == routing::AgentState::stopped && !own.sticky &&
                               !own.owner.is_none() && claim.body.owner == own.owner &&
                               claim.body.since > own.since;
    routing::ClaimRank here = rank_of({store_.self(), own});
    const routing::ClaimRank there = rank_of({claim.router, claim.body});
    here.availability = there.availability;
    return (here < there || has_successor) && !routing::go_together(claim.body.multi, own.multi);
}

void OwnClaims::note_changes(std::span<const routing::AgentId> agents, std::uint64_t now_ms) {
    for (const routing::AgentId& agent : agents) {
        if (store_.contested(agent) && is_superseded(agent)) {
            if (claim_again(agent, now_ms)) {
                continue;
            }
            const Winner best = *store_.best(agent);
            const ClaimBody own = store_.own(agent)->body;
            // A stopped session would speak for the agent again if the new router fell silent.
            const bool is_dead =
                own.state == routing::AgentState::stopped && best.body.since > own.since;
            const std::uint64_t due_ms = now_ms + (is_dead ? 0 : options_.grace_ms);
            const Superseded session{.due_ms = due_ms,
                                     .by = best.router,
                                     .since = own.since,
                                     .newer = std::tie(best.body.mobility, best.body.since) >
                                              std::tie(own.mobility, own.since)};
            if (superseded_.emplace(agent, session).second) {
                superseded_due_.emplace(
                    is_dead ? superseded_due_.begin() : superseded_due_.end(), due_ms, agent);
            }
        } else if (const auto found = superseded_.find(agent); found != superseded_.end()) {
            if (has_left(agent, found->second)) {
                found->second.due_ms = now_ms;
                superseded_due_.emplace_front(now_ms, agent);
            } else {
                superseded_.erase(found);
            }
        }
    }
}

// A session has the whole grace time or none, so all are due in the order of superseded_due_.
std::vector<routing::AgentId> OwnClaims::take_superseded(std::uint64_t now_ms) {
    std::vector<routing::AgentId> due;
    for (std::size_t seen = 0;
         seen < kDueAtOnce && !superseded_due_.empty() && superseded_due_.front().first <= now_ms;
         ++seen) {
        const auto [due_ms, agent] = superseded_due_.front();
        superseded_due_.pop_front();
        const auto found = superseded_.find(agent);
        if (found == superseded_.end() || found->second.due_ms != due_ms) {
            continue;  // no longer superseded, or noted again later
        }
        due.push_back(agent);
        if (const auto own = store_.own(agent); own && own->body.sticky) {
            superseded_.erase(found);  // it stays here, so it is reported once
            continue;
        }
        found->second.due_ms = now_ms + options_.grace_ms;  // until the agent is detached
        superseded_due_.emplace_back(found->second.due_ms, agent);
    }
    std::sort(due.begin(), due.end());
    counts_.superseded += due.size();
    return due;
}

void OwnClaims::collect(std::uint64_t now_ms) {
    store_.collect(now_ms < options_.withdrawn_ms ? 0 : now_ms - options_.withdrawn_ms,
                   options_.withdrawn_max,
                   kLookedAt);
}

}  // namespace posthaste::gossip::claims
