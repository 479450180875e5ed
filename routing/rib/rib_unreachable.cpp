// SPDX-License-Identifier: BSD-3-Clause
// The Rib's agents whose host reports their UDP port as closed, and those that are silent.
#include <algorithm>

#include "routing/frame/port_sources.h"
#include "routing/rib/rib.h"

namespace posthaste::routing {

namespace {

constexpr std::size_t kAgentsAtOnce = 512;  // the next errors reach the others
constexpr std::uint64_t kReconnectMs = 4'000;

// Agents without a lease send no heartbeats, so they would stay unreachable. After a crash of this
// router, a living agent may have closed its socket while it tried its other routers. It gets time
// to register again.
bool may_become_unreachable(const AgentRecord& record, std::uint64_t now_ms) {
    constexpr std::uint64_t kReturnMs = 2'500;
    const Registration& held = record.registration;
    const bool may_return = held.credentials.session.rules_version == SessionKey::kLost &&
                            now_ms < record.heard_ms + kReturnMs;
    return held.origin == Origin::registered && !record.unreachable && !may_return;
}

// A socket that is connected to one address of the router rejects datagrams from its others, such
// as those for a previous user of its port.
bool uses_other_source(const AgentRecord& record, const Endpoint& rejected) {
    const std::uint8_t source = record.registration.endpoint.source;
    return source != rejected.source && source != kAnySource && rejected.source != kAnySource;
}

// The error comes from a NAT, and no heartbeat is missing yet. A gate's client gets time to
// reconnect: its whole lease if it has no offers. Without a key it could not prove its id.
bool is_doubtful(const AgentRecord& record,
                 std::uint8_t ip_hop_limit,
                 std::uint64_t heartbeat_ms,
                 std::uint64_t now_ms) {
    const Registration& held = record.registration;
    const bool is_nearer = held.ip_hop_limit != 0 && ip_hop_limit > held.ip_hop_limit;
    const bool keeps_lease =
        held.has_gate && record.offers.empty() && record.state() == AgentState::running;
    const std::uint64_t grace_ms = std::max<std::uint64_t>(
        heartbeat_ms + (held.has_gate ? kReconnectMs : 300), keeps_lease ? held.lease_ms : 0);
    return (held.has_gate || is_nearer) && !held.credentials.owner.is_none() &&
           now_ms < record.heard_ms + grace_ms;
}

}  // namespace

std::size_t Rib::set_unreachable(const Endpoint& at,
                                 std::uint64_t now_ms,
                                 const LastHeard& last_heard,
                                 std::uint8_t ip_hop_limit) {
    std::size_t count = 0;
    for (AgentRecord* const record : agents_at(at)) {
        if (!may_become_unreachable(*record, now_ms) || uses_other_source(*record, at)) {
            continue;
        }
        // Heartbeats from before the refused message must not revive the agent.
        Leases::read_heartbeat(*record, now_ms, last_heard(record->registration.agent));
        record->disconnected = record->registration.has_gate;
        if (!is_doubtful(*record, ip_hop_limit, heartbeat_ms(), now_ms)) {
            unreachable_.insert(record->registration.agent);
            set_reachable(*record, false);
            ++count;
        }
    }
    return count;
}

std::size_t Rib::revive(std::uint64_t now_ms, const LastHeard& last_heard, std::size_t budget) {
    std::size_t back = 0;
    for (budget = std::min(budget, unreachable_.size()); budget > 0; --budget) {
        auto next = unreachable_.upper_bound(looked_at_);
        if (next == unreachable_.end()) {
            next = unreachable_.begin();
        }
        looked_at_ = *next;
        AgentRecord& record = agents_.find(looked_at_)->second;
        const std::uint64_t heard_ms = record.heard_ms;
        Leases::read_heartbeat(record, now_ms, last_heard(looked_at_));
        if (record.heard_ms > heard_ms) {
            unreachable_.erase(next);
            set_reachable(record, true);
            ++back;
        }
    }
    return back;
}

std::vector<AgentRecord*> Rib::agents_at(const Endpoint& at) {
    return endpoints_.find(at, kAgentsAtOnce);
}

void Rib::set_silent(const AgentId& agent, bool silent) {
    AgentRecord& record = *session_of(agent);
    record.silent = silent;
    look_again(agent);
    note_update(record, ClaimUpdate::changed);
}

void Rib::set_reachable(AgentRecord& record, bool reachable) {
    record.unreachable = !reachable;
    look_again(record.registration.agent);
    note_update(record, ClaimUpdate::changed);
}

}  // namespace posthaste::routing
