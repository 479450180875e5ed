// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/config/own_address.h"

#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <fstream>
#include <iterator>
#include <set>
#include <sstream>
#include <utility>

namespace posthaste::controlplane {

namespace {

// A table of routes in /proc/net. A default route has only zeros in the column `length`.
struct RouteColumns {
    const char* path;
    std::size_t length;
    std::size_t interface;
};

constexpr RouteColumns kIpv4Columns{"/proc/net/route", 7, 0};
constexpr RouteColumns kIpv6Columns{"/proc/net/ipv6_route", 1, 9};

std::set<std::string> default_interfaces(const RouteColumns& columns) {
    std::set<std::string> names;
    std::ifstream table(columns.path);
    for (std::string line; std::getline(table, line);) {
        std::istringstream row(line);
        const std::vector<std::string> words(std::istream_iterator<std::string>(row), {});
        if (words.size() > std::max(columns.length, columns.interface) &&
            words[columns.length].find_first_not_of('0') == std::string::npos) {
            names.insert(words[columns.interface]);
        }
    }
    return names;
}

bool is_for_one_link(const routing::IpAddress& address) {
    const auto& bytes = address.bytes;
    return address.family == routing::Family::ipv4 ? bytes[0] == 169 && bytes[1] == 254
                                                   : bytes[0] == 0xfe && (bytes[1] & 0xc0) == 0x80;
}

bool has_host_bits(const routing::Prefix& prefix) {
    for (std::size_t bit = prefix.length; bit < 8 * prefix.address.size(); ++bit) {
        if ((prefix.address.bytes.at(bit / 8) & (0x80U >> bit % 8)) != 0) {
            return true;
        }
    }
    return false;
}

}  // namespace

std::vector<HostAddress> host_addresses() {
    ifaddrs* first = nullptr;
    if (::getifaddrs(&first) != 0) {
        return {};
    }
    const std::set<std::string> default4 = default_interfaces(kIpv4Columns);
    const std::set<std::string> default6 = default_interfaces(kIpv6Columns);
    std::vector<HostAddress> found;
    for (const ifaddrs* at = first; at != nullptr; at = at->ifa_next) {
        if (at->ifa_addr == nullptr || (at->ifa_flags & IFF_UP) == 0) {
            continue;
        }
        routing::IpAddress ip;
        if (at->ifa_addr->sa_family == AF_INET) {
            const auto* const in = reinterpret_cast<const sockaddr_in*>(at->ifa_addr);
            ip.family = routing::Family::ipv4;
            std::memcpy(ip.bytes.data(), &in->sin_addr, sizeof in->sin_addr);
            found.push_back({ip, default4.contains(at->ifa_name)});
        } else if (at->ifa_addr->sa_family == AF_INET6) {
            const auto* const in = reinterpret_cast<const sockaddr_in6*>(at->ifa_addr);
            ip.family = routing::Family::ipv6;
            std::memcpy(ip.bytes.data(), &in->sin6_addr, sizeof in->sin6_addr);
            found.push_back({ip, default6.contains(at->ifa_name)});
        }
    }
    ::freeifaddrs(first);
    return found;
}

std::string own_host_name() {
    std::array<char, 256> name{};
    return ::gethostname(name.data(), name.size() - 1) == 0 ? name.data() : "";
}

bool is_address_choice(std::string_view text) {
    const auto network = routing::Prefix::from_text(text);
    return text == "auto" || (network && !has_host_bits(*network));
}

routing::IpAddress choose_own_address(std::string_view choice,
                                      std::span<const HostAddress> addresses) {
    const auto network = routing::Prefix::from_text(choice);
    const auto rank = [](const HostAddress& one) {
        return std::pair(one.address.family == routing::Family::ipv4, one.has_default_route);
    };
    const HostAddress* best = nullptr;
    for (const HostAddress& one : addresses) {
        const bool fits = one.address.is_unicast_host() && !is_for_one_link(one.address) &&
                          (!network || network->contains(one.address));
        if (fits && (best == nullptr || rank(one) > rank(*best))) {
            best = &one;
        }
    }
    if (best == nullptr) {
        return {.family = network ? network->address.family : routing::Family::ipv4};
    }
    return best->address;
}

}  // namespace posthaste::controlplane
