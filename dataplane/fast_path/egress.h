// SPDX-License-Identifier: BSD-3-Clause
// Egress: the last step of the fast path. It rewrites messages for their next hops, where resolve()
// and rewrite() would do nothing else. It serves one burst.
#pragma once

#include <cstdint>

#include "dataplane/fast_path/fast_burst.h"

namespace posthaste::dataplane {

class Egress {
  public:
    // `with_room`: the ports whose backlogs have room for the whole burst, a bit each.
    Egress(FastBurst& fast, std::uint64_t with_room) noexcept;

    // Both return the lanes that they have rewritten, and leave the others to the stages.
    // For messages to agents, whose routes they look up.
    [[nodiscard]] POSTHASTE_AVX2_AES LaneMask to_agents(LaneMask lanes) noexcept;
    // For lanes with a burst.dst_nexthop, and the number of its entry.
    [[nodiscard]] POSTHASTE_AVX2_AES LaneMask to_next_hops(LaneMask lanes) noexcept;

    // Of the messages rewritten so far, those that go to another router.
    [[nodiscard]] unsigned remote_count() const noexcept { return remote_; }

  private:
    // The addresses of a next hop that does not have them itself.
    struct Way {
        const routing::IpAddress& ip;
        const routing::Mac& mac;
        std::uint16_t udp_port;  // in wire order
        std::uint16_t port;
        std::uint8_t source;  // as in Endpoint
    };

    [[nodiscard]] POSTHASTE_AVX2_AES LaneMask by_any_way(LaneMask lanes) noexcept;
    [[nodiscard]] POSTHASTE_AVX2_AES LaneMask within_ipv6(LaneMask lanes) noexcept;
    [[nodiscard]] POSTHASTE_IN_LOOP bool by_next_hop(unsigned lane) noexcept;
    [[nodiscard]] POSTHASTE_IN_LOOP bool by_way(unsigned lane, const Way& way) noexcept;
    [[nodiscard]] POSTHASTE_IN_LOOP bool over_ipv4(unsigned lane,
                                                   std::uint32_t port,
                                                   __m128i addresses,
                                                   std::uint8_t source) noexcept;
    [[nodiscard]] POSTHASTE_IN_LOOP bool over_ipv6(unsigned lane, const Way& way) noexcept;
    [[nodiscard]] POSTHASTE_IN_LOOP bool fits(unsigned lane,
                                              std::uint32_t port,
                                              routing::Family family,
                                              __m128i host) noexcept;
    [[nodiscard, gnu::noinline]] bool fits_path(unsigned lane,
                                                std::uint32_t port,
                                                routing::Family family,
                                                __m128i host) const noexcept;
    POSTHASTE_IN_LOOP void finish(unsigned lane,
                                  std::uint32_t port,
                                  std::uint32_t outer_bytes) noexcept;
    POSTHASTE_IN_LOOP void finish_tagged(LaneMask lanes) noexcept;
    [[nodiscard]] POSTHASTE_IN_LOOP std::uint64_t old_addresses(unsigned lane) const noexcept;
    [[gnu::cold]] bool refuse(unsigned lane, SlowReason why) noexcept;

    FastBurst& fast_;
    Burst& burst_;
    const PreparedPort* ports_;
    std::uint64_t open_;  // ports that messages of this burst may leave by
    // Of these, where an inlined next hop only replaces the addresses and tag of a frame over IPv4.
    // Indexed by NextHop::where().
    std::uint64_t direct_;
    unsigned remote_ = 0;
};

}  // namespace posthaste::dataplane
