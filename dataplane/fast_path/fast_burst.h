// SPDX-License-Identifier: BSD-3-Clause
// FastBurst: what the steps of the fast path know of one burst. It lies on the lcore's stack. Its
// arrays are indexed by lane, and hold a value only for the lanes that a step has set.
#pragma once

#include <rte_mbuf.h>

#include <array>
#include <bit>
#include <cstdint>

#include "dataplane/burst/burst.h"
#include "dataplane/stages/capability_tables.h"
#include "routing/base/simd.h"
#include "routing/frame/outer_layout.h"
#include "routing/lookup/key_hash_aes.h"

// For the parts of a loop over lanes.
#define POSTHASTE_IN_LOOP [[gnu::always_inline]] POSTHASTE_AVX2_AES inline
#define POSTHASTE_LAMBDA __attribute__((always_inline)) POSTHASTE_AVX2_AES

namespace posthaste::dataplane {

struct FastBurst {
    FastBurst(Burst& of, const CapabilityTables& in, const routing::FibIndex& by) noexcept
        : burst(of),
          tables(in),
          forwarding(in.forwarding),
          port(in.forwarding.ports[of.ingress]),
          index(by) {}

    // The stages handle these lanes. Their frames must be as they came, but for a completed
    // checksum.
    void leave(LaneMask lanes, SlowReason why) noexcept {
        for (const unsigned lane : lanes) {
            burst.slow_reason[lane] = why;
        }
        open = open - lanes;
    }

    [[nodiscard]] const routing::WireHeader& header(unsigned lane) const noexcept {
        return *reinterpret_cast<const routing::WireHeader*>(burst.message[lane]);
    }

    // The open lanes whose sender's key must be looked at.
    [[nodiscard]] LaneMask with_tags() const noexcept {
        return port.wants_tags() ? open : open & heartbeats;
    }

    // The first lane of the run that a lane continues.
    [[nodiscard]] unsigned run_before(unsigned lane) const noexcept {
        const LaneMask of_family = ipv6.has(lane) ? runs & ipv6 : runs - ipv6;
        return static_cast<unsigned>(std::bit_width((of_family & LaneMask::first(lane)).bits())) -
               1;
    }

    Burst& burst;
    const CapabilityTables& tables;
    const ForwardingState& forwarding;
    const PortView& port;
    const routing::FibIndex& index;  // it has a route table

    LaneMask open;  // not left to the stages so far

    // --- set by check_headers() ---
    LaneMask ipv6;
    LaneMask to_agents;
    LaneMask anycast;
    LaneMask sticky;  // subset of anycast
    LaneMask named;   // subset of anycast: with the capability's name
    LaneMask heartbeats;
    // The first lanes of runs: frames in a row of one family, with the same sender, source MAC
    // address and source IP address.
    LaneMask runs;
    std::array<std::uint16_t, kBurstMax> bytes;  // of the message, with its header
    // The first lines of ids in the route table, prefetched. That of the sender is set for `runs`,
    // if the port checks sources. Later steps set that of the destination.
    std::array<const routing::RouteLine*, kBurstMax> destination_line;
    std::array<const routing::RouteLine*, kBurstMax> sender_line;

    // --- set by check_senders(), for `runs` ---
    std::array<std::uint32_t, kBurstMax> sender_entry;  // number of the Fib entry

    // --- set by verify_tags() ---
    std::array<std::uint32_t, kBurstMax> sender_slot;

    // --- with access rules only ---
    std::array<std::uint16_t, kBurstMax> sender_router;       // of relayed messages
    std::array<const routing::AgentId*, kBurstMax> provider;  // of anycast messages

    // Number of the Fib entry that burst.dst_nexthop belongs to.
    std::array<std::uint32_t, kBurstMax> entry;

    unsigned ids_found = 0;  // in the route table
};

// Hashes ids for the route table. A local variable, so that the compiler keeps it in registers.
class HomeLines {
  public:
    explicit HomeLines(const routing::FibIndex& index) noexcept
        : keys_(index.key_hash().key()), homes_(index.table()->homes()) {}

    // Returns the first line that a lookup reads, and prefetches it.
    [[nodiscard]] POSTHASTE_IN_LOOP const routing::RouteLine* fetch(__m128i id) const noexcept {
        const routing::RouteLine* const line = homes_.of(routing::hash_aes(id, keys_));
        routing::prefetch_line(line);
        return line;
    }

  private:
    routing::AesKeys keys_;
    routing::RouteTable::Homes homes_;
};

// Looks up an id for each lane, whose home line is in `lines`. Calls `use(lane, route)` for those
// that it finds, and returns the others. The stages ask rte_hash for these.
template <typename IdOf, typename Use>
[[nodiscard]] POSTHASTE_IN_LOOP LaneMask
for_each_route(LaneMask lanes,
               const std::array<const routing::RouteLine*, kBurstMax>& lines,
               const IdOf& id_of,
               const Use& use) noexcept {
    LaneMask away;
    for (const unsigned lane : lanes) {
        routing::RouteLine::Copy route;
        if (lines[lane]->find_here(id_of(lane), route)) [[likely]] {
            use(lane, route);
        } else {
            routing::prefetch_line(routing::RouteTable::beside(lines[lane]));
            away.set(lane);
        }
    }
    LaneMask unknown;
    for (const unsigned lane : away) {
        routing::RouteLine::Copy route;
        if (routing::RouteTable::find_beyond(lines[lane], id_of(lane), route)) {
            use(lane, route);
        } else {
            unknown.set(lane);
        }
    }
    return unknown;
}

}  // namespace posthaste::dataplane
