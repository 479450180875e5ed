// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/fast_path/fast_path.h"

#include "dataplane/fast_path/checksums.h"
#include "dataplane/fast_path/egress.h"
#include "dataplane/fast_path/fast_burst.h"
#include "dataplane/fast_path/headers.h"
#include "dataplane/fast_path/heartbeats.h"
#include "dataplane/fast_path/providers.h"
#include "dataplane/fast_path/rates.h"
#include "dataplane/fast_path/rights.h"
#include "dataplane/fast_path/senders.h"

namespace posthaste::dataplane {

bool has_fast_path() noexcept {
    return routing::RouteTable::has_avx2() && routing::KeyHash::has(routing::KeyHash::Variant::aes);
}

unsigned widest_vector_lanes() noexcept {
    const bool has_avx512 = __builtin_cpu_supports("avx512bw") &&
                            __builtin_cpu_supports("avx512dq") &&
                            __builtin_cpu_supports("avx512vl") &&
                            routing::KeyHash::has(routing::KeyHash::Variant::vaes);
    return !has_fast_path() ? 0 : has_avx512 ? 16 : 8;
}

std::uint64_t FastPath::ports_with_room(unsigned frames) const noexcept {
    std::uint64_t ports = 0;
    for (std::size_t port = 0; port < tx_.size(); ++port) {
        ports |= std::uint64_t{tx_[port].room() >= frames} << port;
    }
    return ports;
}

void FastPath::run(Burst& burst, const CapabilityTables& tables) noexcept {
    FastBurst fast(burst, tables, fib_.index());
    if (!enabled_ || fast.index.table() == nullptr) [[unlikely]] {
        return fast.leave(burst.live, SlowReason::unavailable);
    }
    if (tables.forwarding.prepared[burst.ingress].has_ingress_policy) {
        return fast.leave(burst.live, SlowReason::policy);
    }
    fast.open = burst.live;
    fast.leave(burst.traced, SlowReason::traced);
    check_headers(fast);
    Providers providers(fast, flows_);
    if (const LaneMask anycast = fast.anycast & fast.open; anycast.any()) {
        providers.prefetch(anycast);
    }
    verify_checksums(fast);
    check_senders(fast);
    if (const LaneMask tagged = fast.with_tags(); tagged.any()) {
        verify_tags(fast, tagged, tags_);
    }
    const routing::RateLimits* const limits = tables.forwarding.rate_limits.get();
    if (limits != nullptr && limits->is_limited(burst.ingress)) [[unlikely]] {
        charge_senders(fast, *limits);
    }

    const bool has_rules = tables.forwarding.access != nullptr;
    if (has_rules) {
        find_entries(fast);
    }
    const std::uint64_t with_room = ports_with_room(burst.received.count());
    LaneMask heartbeats = fast.heartbeats & fast.open;
    if (heartbeats.any()) {
        // Before providers are chosen, since a heartbeat may report a load.
        heartbeats =
            answer_heartbeats(fast, heartbeats, (with_room >> burst.ingress & 1) != 0, fib_);
    }
    Egress egress(fast, with_room);
    LaneMask messages;
    if (const LaneMask to_agents = fast.to_agents & fast.open; to_agents.any() && !has_rules) {
        messages = egress.to_agents(to_agents);
    }
    const LaneMask anycast = fast.anycast & fast.open;
    if (anycast.any()) {
        providers.choose(anycast);
    }
    if (has_rules) {  // their tenants have come from memory by now; those of providers are coming
        messages |= forward_by_rights(fast, fast.to_agents & fast.open, egress);
    }
    if (anycast.any()) {
        messages |= providers.forward(egress);
    }
    if (limits != nullptr) [[unlikely]] {
        credit_receivers(fast, messages, *limits);
    }

    burst.messages = messages;
    burst.heartbeats = heartbeats;
    burst.fast = burst.finished = messages | heartbeats;
    burst.live = burst.live - burst.fast;
    if (burst.fast.any()) {
        resolver_.count_cached(fast.ids_found);
        resolver_.counters().local.add(messages.count() - egress.remote_count());
        resolver_.counters().remote.add(egress.remote_count());
    }
    if (burst.fast != burst.received) {
        for (const unsigned lane : burst.fast) {
            tx_[burst.egress[lane]].reserve(1);
        }
    }
}

}  // namespace posthaste::dataplane
