// SPDX-License-Identifier: BSD-3-Clause
// FastBurst: what the steps of the fast path know of one burst. It lies on the lcore's stack. Its
// arrays are indexed by lane, and hold a value only for the lanes that a step has set.
#pragma once

#include <rte_mbuf.h>

#include <array>
#include <cstdint>

#include "dataplane/burst/burst.h"
#include "dataplane/stages/capability_tables.h"
#include "routing/base/simd.h"
#include "routing/frame/outer_layout.h"
#include "routing/lookup/key_hash_aes.h"

// For the parts of a loop over lanes.
#define POSTHASTE_IN_LOOP [[gnu::always_inline]] POSTHASTE_AVX2_AES inline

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

    // Fills in the lane's FrameView, for a stage that the fast path calls.
    void set_view(unsigned lane) const noexcept {
        namespace outer = routing::outer;
        const auto at = static_cast<std::uint16_t>(burst.frame[lane]->data_len - bytes[lane]);
        const bool over_ipv6 = ipv6.has(lane);
        const auto l4 = static_cast<std::uint16_t>(at - outer::kUdpBytes);
        burst.view[lane] = {.kind = heartbeats.has(lane) ? routing::FrameKind::heartbeat
                                                         : routing::FrameKind::message,
                            .family = over_ipv6 ? routing::Family::ipv6 : routing::Family::ipv4,
                            .l3 = static_cast<std::uint16_t>(
                                l4 - (over_ipv6 ? outer::kIpv6Bytes : outer::kIpv4Bytes)),
                            .l4 = l4,
                            .message = at,
                            .header_bytes = static_cast<std::uint16_t>(header(lane).header_bytes()),
                            .payload_bytes = header(lane).payload_length};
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
    // The first lines of the ids in the route table, prefetched. That of the sender is set for
    // `runs`, if the port checks sources.
    std::array<const routing::RouteLine*, kBurstMax> destination_line;
    std::array<const routing::RouteLine*, kBurstMax> sender_line;

    // --- set by check_senders(), for `runs` ---
    std::array<std::uint32_t, kBurstMax> sender_entry;  // number of the Fib entry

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

// False: the id is in no line of the route table. The stages ask rte_hash then.
[[nodiscard]] POSTHASTE_IN_LOOP bool find_route(const routing::RouteLine* home,
                                                const routing::AgentId& id,
                                                routing::RouteLine::Copy& route) noexcept {
    if (home->find_here(id, route)) [[likely]] {
        return true;
    }
    routing::RouteLine::Copy far;  // so that `route` can stay in registers
    if (!routing::RouteTable::find_beyond(home, id, far)) {
        return false;
    }
    route = far;
    return true;
}

}  // namespace posthaste::dataplane
