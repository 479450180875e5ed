// SPDX-License-Identifier: BSD-3-Clause
// PlainHead: the rewritten headers that all copies of a multicast frame on one egress port share.
// Only addresses, UDP port and checksums differ between recipients, so the rest is written once.
// For untagged frames over IPv4 without options, in one segment. Runs on the lcore.
#pragma once

#include <array>
#include <cstdint>

#include "dataplane/burst/burst.h"
#include "dataplane/burst/forwarding_state.h"

namespace posthaste::dataplane {

class PlainHead {
  public:
    // Rewriting changes only these first bytes. Every message is longer.
    static constexpr std::uint32_t kBytes = 64;

    // Prepares the headers for copies of the lane's frame to `to` and similar recipients. False:
    // each copy must be resolved and rewritten by itself.
    [[nodiscard]] bool prepare(const Burst& burst,
                               unsigned lane,
                               const routing::FibEntry& to,
                               const ForwardingState& forwarding) noexcept;

    // True if the copy for this recipient leaves on the same port and needs nothing else changed.
    [[nodiscard]] bool serves(const routing::FibEntry& to) const noexcept {
        return to.endpoint.port == egress_ && is_simple(to);
    }

    // Writes the first kBytes of the copy for this recipient.
    void write(std::uint8_t* frame, const routing::FibEntry& to) const noexcept;

    [[nodiscard]] std::uint16_t egress() const noexcept { return egress_; }

  private:
    // A local agent with a known MAC address, reached over IPv4 from the address number 0.
    [[nodiscard]] static bool is_simple(const routing::FibEntry& to) noexcept {
        return to.kind == routing::RouteKind::local &&
               to.endpoint.adjacency == routing::kNoAdjacency &&
               to.endpoint.ip.family == routing::Family::ipv4 && to.endpoint.source == 0;
    }

    std::array<std::uint8_t, kBytes> head_;  // headers for the first recipient
    std::uint64_t ip_sum_ = 0;               // checksum sums without the parts that differ
    std::uint64_t udp_sum_ = 0;
    bool checksum_ = false;
    std::uint16_t egress_ = 0;
};

}  // namespace posthaste::dataplane
