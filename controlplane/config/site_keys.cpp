// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/config/site_keys.h"

#include <net/if.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <variant>

#include "controlplane/config/config_values.h"
#include "controlplane/config/joined.h"
#include "controlplane/config/port_addresses.h"

namespace posthaste::controlplane {

using routing::Family;
using routing::IpAddress;
using routing::Prefix;

namespace {

std::string_view without_blanks(std::string_view text) {
    text.remove_prefix(std::min(text.find_first_not_of(" \t"), text.size()));
    return text.substr(0, text.find_last_not_of(" \t") + 1);
}

class SiteKeyChecks {
  public:
    SiteKeyChecks(const PortConfig& port, Findings& findings) : port_(port), findings_(findings) {}

    void check_shared_addresses() {
        const auto shared = shared_addresses_of(port_);
        if (shared.empty()) {
            return;
        }
        if (port_.role != dataplane::Role::edge) {
            fail("shared_address", "the port is a fabric port", "only on edge ports");
        } else {
            std::ranges::for_each(shared, [this](const IpAddress& ip) { check_place(ip); });
        }
        if (virtual_router_id(port_) == 0) {
            fail("shared_address_id",
                 port_.shared_address ? "the last number of shared_address is 0"
                                      : "the last byte of shared_address is 0",
                 "1 to 255, the same on all routers that share the address");
        }
        constexpr std::uint32_t kStepMs = 10;
        if (port_.shared_address_interval_ms % kStepMs != 0) {
            fail("shared_address_interval_ms", "VRRP counts in steps of 10 ms", "a multiple of 10");
        }
        check_priority(
            std::ranges::all_of(shared, [this](const IpAddress& ip) { return is_own(port_, ip); }));
    }

    // Workers accept only the first addresses of each family. A shared address is one of them.
    void check_service_addresses() {
        for (const IpAddress& service : service_addresses(port_)) {
            const auto at = std::ranges::find(port_.addresses, service, &Prefix::address);
            const auto before = std::count_if(port_.addresses.begin(), at, [&](const Prefix& own) {
                return own.address.family == service.family;
            });
            const std::size_t room =
                routing::kPortAddressesMax - (shared_address_of(port_, service.family) ? 1 : 0);
            if (static_cast<std::size_t>(before) >= room) {
                fail("addresses",
                     "the port has no room for the anycast address " + service.to_text(),
                     std::to_string(room) + " addresses of each family");
            }
        }
    }

    void check_kernel_interface(std::span<const PortConfig> earlier) {
        const std::string& name = port_.kernel_interface;
        if (name.empty()) {
            return;
        }
        const auto user = std::ranges::find(earlier, name, &PortConfig::kernel_interface);
        if (name.size() >= IFNAMSIZ || name == "all" || name == "default") {
            fail("kernel_interface",
                 "the kernel does not accept this name",
                 "up to 15 characters; not 'all' or 'default'");
        } else if (user != earlier.end()) {
            fail("kernel_interface",
                 "already used by [port " + user->name + "]",
                 "a separate interface for each port");
        } else if (link_addresses(port_).empty()) {
            fail("kernel_interface",
                 "the port has only anycast addresses, so BGP has no link to a neighbour",
                 "a port with an address such as 192.0.2.1/31 in `addresses`");
        }
    }

  private:
    void fail(std::string_view key, std::string_view why, std::string_view allowed) {
        findings_.add(port_.line.number, *find_key(SectionKind::port, key), why, allowed);
    }

    void check_place(const IpAddress& shared) {
        const bool taken = port_.gateway == shared || port_.gateway6 == shared ||
                           std::ranges::any_of(port_.addresses, [&shared](const Prefix& own) {
                               return is_network_or_broadcast(own, shared);
                           });
        const std::string allowed = "an address that no host has, in " + prefixes_text(port_);
        if (taken) {
            fail("shared_address", "the gateway, network or broadcast address", allowed);
        } else if (!is_on_link(port_, shared)) {
            fail("shared_address", "outside the port's prefixes", allowed);
        } else if (is_link_local(shared)) {
            fail("shared_address", "a link-local address", allowed);
        }
    }

    // RFC 5798, section 5.2.4: the owner of the address has priority 255, and nobody else.
    void check_priority(bool owner) {
        constexpr std::uint8_t kOwner = 255;
        const std::uint8_t priority = port_.shared_address_priority;
        if (!owner && priority == kOwner) {
            fail("shared_address_priority",
                 "only a router that has shared_address in `addresses` has priority 255",
                 "1 to 254");
        } else if (owner && priority != kOwner &&
                   priority != PortConfig{}.shared_address_priority) {
            fail("shared_address_priority",
                 "shared_address is the port's own address, so the priority is 255",
                 "255, or leave the key out");
        }
    }

    const PortConfig& port_;
    Findings& findings_;
};

}  // namespace

std::string read_shared_addresses(const KeyRow& key, std::string_view text, Target target) {
    std::optional<IpAddress> ipv4;
    std::optional<IpAddress> ipv6;
    for (std::size_t start = 0; start <= text.size();) {
        const std::size_t end = std::min(text.find(',', start), text.size());
        IpAddress ip;
        if (auto why = read_value(key, without_blanks(text.substr(start, end - start)), ip);
            !why.empty()) {
            return why;
        }
        std::optional<IpAddress>& place = ip.family == Family::ipv4 ? ipv4 : ipv6;
        if (place) {
            return "two addresses of one family";
        }
        place = ip;
        start = end + 1;
    }
    std::get<PortConfig*>(target)->shared_address = ipv4;
    std::get<PortConfig*>(target)->shared_address6 = ipv6;
    return {};
}

std::string write_shared_addresses(Source source) {
    return joined(
        shared_addresses_of(*std::get<const PortConfig*>(source)), ", ", &IpAddress::to_text);
}

void check_site_keys(const Config& config, std::size_t index, Findings& findings) {
    SiteKeyChecks checks(config.ports[index], findings);
    checks.check_shared_addresses();
    checks.check_service_addresses();
    checks.check_kernel_interface(std::span(config.ports).first(index));
}

}  // namespace posthaste::controlplane
