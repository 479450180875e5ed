// SPDX-License-Identifier: BSD-3-Clause
// HostMtus: the MTU of the path to each host of agents, as ICMP reports it (RFC 1191, RFC 8201).
// Control thread only; pure.
//
// A report only lowers the MTU. An entry ends after kValidMs, and the port's MTU is tried again.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "controlplane/neighbours/neighbours.h"
#include "dataplane/burst/forwarding_state.h"

namespace posthaste::controlplane {

class HostMtus {
  public:
    static constexpr std::uint64_t kValidMs = 300'000;  // the least that both RFCs allow
    // Of each port. A further host replaces the one whose entry ends first.
    static constexpr std::size_t kHostsMax = 1'024;

    // The MTU that a report tells. nullopt: the report cannot be true of a frame from this port, or
    // its MTU is below that of any network: 576 for IPv4, 1 280 for IPv6.
    [[nodiscard]] static std::optional<std::uint16_t> mtu_in(const TooBig& report,
                                                             std::uint16_t port_mtu);

    // Both return whether the list has changed.
    bool lower(const dataplane::HostMtu& host, std::uint64_t now_ms);
    bool expire(std::uint64_t now_ms);

    // Sorted.
    [[nodiscard]] std::vector<dataplane::HostMtu> list() const;

  private:
    struct Entry {
        std::uint16_t mtu = 0;
        std::uint64_t until_ms = 0;
    };

    std::map<std::uint16_t, std::map<routing::IpAddress, Entry>> ports_;
};

}  // namespace posthaste::controlplane
