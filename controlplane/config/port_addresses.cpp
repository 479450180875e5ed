// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/config/port_addresses.h"

#include <algorithm>
#include <format>

#include "controlplane/config/joined.h"
#include "routing/frame/port_sources.h"

namespace posthaste::controlplane {

using routing::Family;
using routing::IpAddress;
using routing::Prefix;

bool is_link_local(const IpAddress& address) {
    return address.family == Family::ipv6 && address.bytes[0] == 0xfe &&
           (address.bytes[1] & 0xc0) == 0x80;
}

bool has_family(const PortConfig& port, Family family) {
    return std::ranges::any_of(port.addresses,
                               [&](const Prefix& own) { return own.address.family == family; });
}

bool is_on_link(const PortConfig& port, const IpAddress& address) {
    return !port.is_socket() && std::ranges::any_of(port.addresses, [&](const Prefix& own) {
        return own.contains(address);
    });
}

bool is_own(const PortConfig& port, const IpAddress& address) {
    return !port.is_socket() && std::ranges::any_of(port.addresses, [&](const Prefix& own) {
        return own.address == address;
    });
}

bool is_network_or_broadcast(const Prefix& prefix, const IpAddress& address) {
    if (address.family != Family::ipv4 || prefix.length >= 31 || !prefix.contains(address)) {
        return false;
    }
    bool zeros = true;
    bool ones = true;
    for (unsigned bit = prefix.length; bit < 32; ++bit) {
        const bool set = (address.bytes[bit / 8] >> (7 - bit % 8) & 1) != 0;
        zeros = zeros && !set;
        ones = ones && set;
    }
    return zeros || ones;
}

bool is_service_address(std::span<const Prefix> addresses, const Prefix& own) {
    const auto is_around = [&own](const Prefix& link) {
        return link.length < own.length && link.contains(own.address);
    };
    return own.length == 8 * own.address.size() && !is_link_local(own.address) &&
           std::ranges::none_of(addresses, is_around);
}

std::vector<IpAddress> service_addresses(const PortConfig& port) {
    std::vector<IpAddress> found;
    for (const Prefix& own : port.addresses) {
        if (port.role == dataplane::Role::edge && is_service_address(port.addresses, own)) {
            found.push_back(own.address);
        }
    }
    return found;
}

bool has_service_address(const PortConfig& port, Family family) {
    return std::ranges::count(service_addresses(port), family, &IpAddress::family) > 0;
}

std::vector<Prefix> link_addresses(const PortConfig& port) {
    std::vector<Prefix> links = port.addresses;
    for (const IpAddress& service : service_addresses(port)) {
        std::erase_if(links, [&service](const Prefix& own) { return own.address == service; });
    }
    return links;
}

const std::optional<IpAddress>& shared_address_of(const PortConfig& port, Family family) {
    return family == Family::ipv4 ? port.shared_address : port.shared_address6;
}

std::vector<IpAddress> shared_addresses_of(const PortConfig& port) {
    std::vector<IpAddress> found;
    for (const auto& shared : {port.shared_address, port.shared_address6}) {
        if (shared) {
            found.push_back(*shared);
        }
    }
    return found;
}

std::uint8_t virtual_router_id(const PortConfig& port) {
    const IpAddress& first = port.shared_address ? *port.shared_address : *port.shared_address6;
    return port.shared_address_id != 0 ? port.shared_address_id : first.bytes[first.size() - 1];
}

std::uint16_t udp_port_of(const Config& config, const PortConfig& port) {
    return port.udp_port != 0 ? port.udp_port : config.dataplane.udp_port;
}

std::string excess_addresses_warning(const PortConfig& port) {
    std::vector<std::string> excess;
    for (const Family family : {Family::ipv4, Family::ipv6}) {
        const std::optional<IpAddress>& shared = shared_address_of(port, family);
        std::size_t count = shared ? 1 : 0;
        for (const Prefix& own : port.addresses) {
            if (own.address.family == family && own.address != shared &&
                ++count > routing::kPortAddressesMax) {
                excess.push_back(own.address.to_text());
            }
        }
    }
    if (excess.empty()) {
        return {};
    }
    return std::format(
        "messages to {} are dropped: a port serves only its first {} addresses of each IP version, "
        "including a virtual IP",
        joined(excess),
        routing::kPortAddressesMax);
}

bool sockets_overlap(const IpAddress& a, const IpAddress& b) {
    return a.family == b.family && (a == b || a.is_any() || b.is_any());
}

std::string address_text(const Prefix& own) {
    return own.length == 0 ? own.address.to_text() : own.to_text();
}

std::string prefixes_text(const PortConfig& port) {
    return joined(port.addresses, ", ", address_text);
}

routing::Mac virtual_router_mac(std::uint8_t id, Family family) noexcept {
    const std::uint8_t block = family == Family::ipv4 ? 1 : 2;
    return {{0x00, 0x00, 0x5e, 0x00, block, id}};
}

std::uint16_t port_index(const Config& config, const std::string& name) noexcept {
    const auto at = std::ranges::find(config.ports, name, &PortConfig::name);
    return at == config.ports.end() ? kNoPort
                                    : static_cast<std::uint16_t>(at - config.ports.begin());
}

}  // namespace posthaste::controlplane
