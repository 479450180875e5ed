// SPDX-License-Identifier: BSD-3-Clause
// Checks of what differs between socket ports and other ports.
#include <algorithm>
#include <string>
#include <utility>

#include "controlplane/config/config_findings.h"
#include "controlplane/config/port_addresses.h"
#include "routing/frame/port_sources.h"

namespace posthaste::controlplane {

namespace {

class SocketChecker {
  public:
    SocketChecker(const Config& config, Findings& findings)
        : config_(config), findings_(findings) {}

    void run() {
        for (const PortConfig& port : config_.ports) {
            if (findings_.is_broken(port.line.number)) {
                continue;
            }
            if (port.is_socket()) {
                check_keys(port);
                check_addresses(port);
            } else {
                check_other_port(port);
            }
        }
    }

  private:
    void fail(const PortConfig& port,
              std::string_view key,
              const std::string& why,
              std::string_view allowed) {
        findings_.add(port.line.number, *find_key(SectionKind::port, key), why, allowed);
    }

    void check_other_port(const PortConfig& port) {
        for (const routing::Prefix& own : port.addresses) {
            if (own.length == 0) {
                fail(port,
                     "addresses",
                     "'" + own.address.to_text() + "' is not ADDRESS/LENGTH",
                     allowed_text(*find_key(SectionKind::port, "addresses")));
                break;
            }
            if (own.address.is_loopback()) {
                fail(port, "addresses", "only a socket port is on loopback", "device = socket");
                break;
            }
        }
        if (port.udp_port != 0) {
            fail(port, "udp_port", "the port is not a socket", "only with device = socket");
        }
        const std::uint16_t parent = port_index(config_, port.parent);
        if (parent != kNoPort && config_.ports[parent].is_socket()) {
            fail(port, "parent", "a socket has no VLANs", "device = socket");
        }
    }

    void check_keys(const PortConfig& port) {
        for (const char* const name : {"gateway",
                                       "gateway6",
                                       "routes",
                                       "vlan",
                                       "mac",
                                       "promiscuous",
                                       "link_speed",
                                       "fec",
                                       "shared_address",
                                       "kernel_interface"}) {
            const KeyRow& key = *find_key(SectionKind::port, name);
            if (key.write(&port) != key.initial()) {
                fail(port,
                     name,
                     "the kernel has the links and routes of a socket port",
                     "not with device = socket");
            }
        }
    }

    void check_addresses(const PortConfig& port) {
        for (const routing::Prefix& own : port.addresses) {
            const std::string text = own.address.to_text();
            const auto of_its_family = std::ranges::count_if(port.addresses, [&](const auto& one) {
                return one.address.family == own.address.family;
            });
            if (own.length != 0) {
                fail(port, "addresses", "a socket has no prefix length", text);
            } else if (is_link_local(own.address)) {
                fail(port, "addresses", text + " is link-local", ":: for all IPv6 addresses");
            } else if (std::cmp_greater(of_its_family, routing::kPortAddressesMax)) {
                fail(port,
                     "addresses",
                     "too many addresses of one family",
                     std::to_string(routing::kPortAddressesMax) + "; or 0.0.0.0 and :: for all");
            } else if (check_free(port, own)) {
                continue;
            }
            return;
        }
    }

    // False: an earlier address of the file has the UDP port there.
    bool check_free(const PortConfig& port, const routing::Prefix& own) {
        const std::uint16_t udp_port = udp_port_of(config_, port);
        for (const PortConfig& other : config_.ports) {
            for (const routing::Prefix& earlier : other.addresses) {
                if (&earlier == &own) {
                    return true;
                }
                if (!other.is_socket() || udp_port_of(config_, other) != udp_port ||
                    !sockets_overlap(own.address, earlier.address)) {
                    continue;
                }
                fail(
                    port,
                    "addresses",
                    (&other == &port ? "the port" : "[port " + other.name + "]") +
                        " already listens on " + earlier.address.to_text() + " port " +
                        std::to_string(udp_port),
                    &other == &port ? "each address once" : "another address, or another udp_port");
                return false;
            }
        }
        return true;
    }

    const Config& config_;
    Findings& findings_;
};

}  // namespace

void check_socket_ports(const Config& config, Findings& findings) {
    SocketChecker(config, findings).run();
}

}  // namespace posthaste::controlplane
