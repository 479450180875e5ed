// SPDX-License-Identifier: BSD-3-Clause
// NeighbourPort: the addresses and routes of a port, as Neighbours needs them.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "controlplane/config/config.h"
#include "routing/base/address.h"

namespace posthaste::controlplane {

struct NeighbourPort {
    routing::Mac mac;
    std::uint16_t vlan = 0;
    std::uint16_t mtu = 1500;
    std::vector<routing::Prefix> addresses;
    std::optional<routing::IpAddress> gateway;  // IPv4
    std::optional<routing::IpAddress> gateway6;
    std::vector<IpRoute> routes{};
    // Those of `addresses` that other routers have too. They are not announced or defended.
    std::vector<routing::IpAddress> service_addresses{};
    std::optional<routing::IpAddress> shared_address6{};  // for MLD, whether it is served or not
    bool is_socket = false;  // the kernel finds the neighbours, and speaks ARP and ND

    // The addresses for which the router itself speaks on the link.
    [[nodiscard]] std::span<const routing::Prefix> announced() const {
        return std::span(addresses).first(is_socket ? 0 : addresses.size());
    }

    // Only a socket port has one.
    [[nodiscard]] std::optional<routing::Mac> mac_of_all_peers() const;
    [[nodiscard]] bool is_on_link(const routing::IpAddress& ip) const;
    [[nodiscard]] bool is_service(const routing::IpAddress& ip) const;
    // Our address in the same prefix, or else the first of the family, service addresses last.
    [[nodiscard]] std::optional<routing::IpAddress> source_for(const routing::IpAddress& ip) const;
    // The neighbours that take frames for a host: itself, or its gateways. If `only` has a family,
    // no other gateway counts.
    [[nodiscard]] std::vector<routing::IpAddress> next_hops(const routing::IpAddress& ip,
                                                            const routing::IpAddress& only) const;

    friend bool operator==(const NeighbourPort&, const NeighbourPort&) = default;
};

}  // namespace posthaste::controlplane
