// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/lookup.h"

#include "dataplane/stages/segments.h"
#include "routing/capability/capability_name.h"

namespace posthaste::dataplane {

using routing::Addressing;
using routing::AgentId;
using routing::FrameKind;

namespace {

std::uint8_t add(LookupBatch& lookups, const AgentId& id) noexcept {
    lookups.agent[lookups.count] = &id;
    return static_cast<std::uint8_t>(lookups.count++);
}

void add_capability(unsigned lane, const AgentId& id, LookupBatch& lookups) noexcept {
    lookups.capability[lane] = routing::capability_key(id);
    lookups.destination[lane] = add(lookups, lookups.capability[lane]);
    lookups.with_destination.set(lane);
}

// Adds the destination of a lane: an agent by its id, a capability by its lookup key.
void add_destination(Burst& burst,
                     unsigned lane,
                     const routing::WireHeader& header,
                     bool may_follow,
                     LookupBatch& lookups) noexcept {
    if (header.addressing() == static_cast<std::uint8_t>(Addressing::agent)) [[likely]] {
        lookups.destination[lane] = add(lookups, header.destination);
        lookups.with_destination.set(lane);
        return;
    }
    burst.to_capability.set(lane);
    if (!routing::is_capability_id(header.destination)) {
        burst.aim(lane, nullptr);
        return;
    }
    if (header.addressing() == static_cast<std::uint8_t>(Addressing::capability_any)) {
        burst.anycast.set(lane);
        if (may_follow) {
            return;
        }
    }
    add_capability(lane, header.destination, lookups);
}

void add_sender(unsigned lane, const AgentId& id, LookupBatch& lookups) noexcept {
    if (lookups.last_sender == LookupBatch::kMax || *lookups.agent[lookups.last_sender] != id) {
        lookups.last_sender = add(lookups, id);
    }
    lookups.sender[lane] = static_cast<std::uint8_t>(lookups.last_sender);
    lookups.with_sender.set(lane);
}

// Hashes the ids added since position `first` and prefetches their table lines.
void announce(LookupBatch& lookups, unsigned first, routing::Resolver& resolver) noexcept {
    if (lookups.count != first) {
        resolver.announce(std::span(lookups.agent).subspan(first, lookups.count - first),
                          lookups.hash.data() + first);
    }
}

// Adds the capability of anycast lanes that missed the flow cache.
void ask_for_rest(const Burst& burst,
                  LaneMask left,
                  LookupBatch& lookups,
                  routing::Resolver& resolver) noexcept {
    lookups.with_destination = lookups.with_destination - burst.followed;
    const unsigned first = lookups.count;
    for (const unsigned lane : left - lookups.with_destination) {
        const routing::WireHeader& header = header_in(burst, lane);
        add_capability(lane, header.destination, lookups);
    }
    announce(lookups, first, resolver);
}

}  // namespace

AgentId destination_key(const routing::WireHeader& header) noexcept {
    return header.addressing() == static_cast<std::uint8_t>(Addressing::agent)
               ? header.destination
               : routing::capability_key(header.destination);
}

void prefetch_lookups(Burst& burst,
                      const PortView& port,
                      LookupBatch& lookups,
                      BurstFlows& flows,
                      routing::Resolver& resolver,
                      const CapabilityTables& tables) noexcept {
    const bool checks_sources = port.role == Role::edge && port.source_check != SourceCheck::off;
    const unsigned first = lookups.count;
    for (const unsigned lane : burst.live) {
        const routing::WireHeader& header = header_in(burst, lane);
        const bool heartbeat = burst.view[lane].kind == FrameKind::heartbeat;
        if (!heartbeat) [[likely]] {
            add_destination(burst, lane, header, !flows.mostly_new, lookups);
        } else {
            burst.aim(lane, nullptr);
        }
        if (checks_sources || heartbeat) {
            add_sender(lane, header.source, lookups);
        }
    }
    announce(lookups, first, resolver);
    if (const LaneMask to_any = burst.anycast & burst.live; to_any.any()) [[unlikely]] {
        prefetch_flows(burst, to_any, flows, tables);
    }
}

void lookup(Burst& burst,
            LookupBatch& lookups,
            BurstFlows& flows,
            routing::Resolver& resolver,
            const CapabilityTables& tables) noexcept {
    if (burst.anycast.any()) [[unlikely]] {
        ask_for_rest(burst, flow_cache_lookup(burst, flows, tables), lookups, resolver);
    }
    resolver.resolve_announced(std::span(lookups.agent.data(), lookups.count),
                               lookups.hash.data(),
                               lookups.found.data(),
                               lookups.hop.data());
    flows.index_version = resolver.announced_version();
    for (const unsigned lane : lookups.with_destination) {
        burst.dst_route[lane] = lookups.found[lookups.destination[lane]];
        burst.dst_nexthop[lane] = lookups.hop[lookups.destination[lane]];
    }
    for (const unsigned lane : lookups.with_sender) {
        burst.src_route[lane] = lookups.found[lookups.sender[lane]];
        burst.src_nexthop[lane] = lookups.hop[lookups.sender[lane]];
    }
    lookups.count = 0;
    lookups.with_destination = lookups.with_sender = LaneMask();
    lookups.last_sender = LookupBatch::kMax;
}

}  // namespace posthaste::dataplane
