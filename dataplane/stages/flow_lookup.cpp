// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/flow_lookup.h"

#include "dataplane/stages/access.h"
#include "dataplane/stages/recipient_mark.h"
#include "dataplane/stages/segments.h"
#include "routing/base/mix.h"

namespace posthaste::dataplane {

using routing::FibEntry;
using routing::FlowCache;
using routing::NextHop;

static_assert(routing::Fib::kCapacityMax / 64 * 65 <= FlowCache::kNumberMax);
static_assert(routing::ProviderSets::kCapacityMax <= FlowCache::kNumberMax);

namespace {

// Access rules judge only messages, and a redirected one against its original destination.
void find_owners(const Burst& burst,
                 LaneMask lanes,
                 BurstFlows& flows,
                 const CapabilityTables& tables) noexcept {
    const auto found = routes_of_senders(burst, lanes, tables.fib);
    unsigned count = 0;
    for (const unsigned lane : lanes) {
        const FibEntry* const sender = found[count++];
        const bool is_message =
            header_in(burst, lane).type == static_cast<std::uint8_t>(routing::Type::message);
        flows.owner[lane] = !is_message || was_redirected(burst, lane)
                                ? BurstFlows::kAnyOwner
                                : BurstFlows::owner_for(*tables.forwarding.access,
                                                        sender == nullptr ? 0 : sender->tenant);
    }
}

}  // namespace

FlowValidator::FlowValidator(std::uint64_t seed) noexcept {
    std::uint64_t state = routing::mix(~seed);  // differs from the values that FlowCache draws
    const auto draw = [&state] {
        state += routing::kMixStep;
        return routing::mix(state);
    };
    which_ = {draw(), draw()};
    capability_ = draw();
    set_version_ = draw();
    entry_ = draw();
    sticky_ = draw();
    routers_ = draw();
    relayed_ = draw();
    local_first_ = draw();
    rules_ = draw();
}

void FlowValidator::begin(const CapabilityTables& tables, bool relayed) noexcept {
    const std::uint32_t masks =
        tables.fib.routers().version() + tables.fib.routers_to_avoid().version();
    all_ =
        routers_ * masks + (relayed ? relayed_ : 0U) +
        (tables.forwarding.local_first ? local_first_ : 0U) +
        (tables.forwarding.access != nullptr ? rules_ * tables.forwarding.access->version() : 0U);
}

void prefetch_flows(const Burst& burst,
                    LaneMask lanes,
                    BurstFlows& flows,
                    const CapabilityTables& tables) noexcept {
    if (tables.forwarding.access != nullptr) {
        find_owners(burst, lanes, flows, tables);
    }
    for (const unsigned lane : lanes) {
        const auto salt = tables.conversations.salt_of(flows.owner_of(lane, tables.forwarding));
        prefetch_flow(header_in(burst, lane), salt, lane, flows, tables);
    }
}

LaneMask flow_cache_lookup(Burst& burst,
                           BurstFlows& flows,
                           const CapabilityTables& tables) noexcept {
    const LaneMask lanes = burst.live & burst.anycast;
    if (!lanes.any()) [[likely]] {
        return lanes;
    }
    flows.validator.begin(tables, tables.forwarding.ports[burst.ingress].role == Role::fabric);
    LaneMask followed;
    for (const unsigned lane : lanes) {
        const FlowCache::PackedEntry* const way = tables.conversations.recall(flows.hash[lane]);
        if (way != nullptr &&
            is_valid_flow(*way, header_in(burst, lane), lane, flows, tables, burst.now_ms)) {
            burst.dst_route[lane] = tables.fib.entry(way->entry());
            burst.dst_nexthop[lane] = way->to();
            followed.set(lane);
        }
    }
    // The fast path may have handled other lanes of this burst before.
    const unsigned others = lanes.count() - followed.count();
    burst.followed = followed | (burst.followed & burst.finished);
    flows.mostly_new = burst.followed.count() < others;
    return lanes - followed;
}

void flow_cache_store(const Burst& burst,
                      unsigned lane,
                      const BurstFlows& flows,
                      std::uint32_t set_version,
                      std::uint32_t set,
                      const routing::Provider& provider,
                      const FibEntry& entry,
                      const CapabilityTables& tables) noexcept {
    const std::uint32_t number = tables.fib.number_of(entry);
    const std::uint32_t entry_version = tables.fib.version_near(number);
    // Do not store if the Fib entry was replaced meanwhile. Do not store either if the capability
    // was found in an old Fib index, which does not see later changes.
    if (tables.fib.entry_of_slot(entry.agent_slot) != &entry ||
        tables.fib.index().version() != flows.index_version) [[unlikely]] {
        return;
    }
    tables.conversations.note(flows.hash[lane],
                              provider.agent_slot,
                              flow_entry(header_in(burst, lane),
                                         lane,
                                         flows,
                                         {.set = set,
                                          .set_version = set_version,
                                          .entry = number,
                                          .entry_version = entry_version,
                                          .mark = routing::FlowCache::mark_of(entry.agent),
                                          .hop = NextHop::of(entry)}));
}

}  // namespace posthaste::dataplane
