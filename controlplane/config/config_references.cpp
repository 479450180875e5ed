// SPDX-License-Identifier: BSD-3-Clause
// Checks the references of routers, routes and agents.
//
// Time is linear in routes and agents. Texts of errors beyond the limit are not built.
#include <algorithm>
#include <map>
#include <optional>
#include <ranges>
#include <unordered_map>
#include <unordered_set>

#include "controlplane/config/config_findings.h"
#include "controlplane/config/ip_routes.h"
#include "controlplane/config/joined.h"
#include "controlplane/config/near_word.h"
#include "controlplane/config/port_addresses.h"

namespace posthaste::controlplane {

namespace {

using dataplane::Role;
using routing::IpAddress;

// An address of a [router] section.
struct NamedAddress {
    std::string_view key;
    IpAddress ip;
};

std::vector<NamedAddress> named_addresses(const RouterConfig& router) {
    std::vector<NamedAddress> all{{"address", router.address}};
    if (router.second_address) {
        all.push_back({"second_address", *router.second_address});
    }
    for (const IpAddress& ip : router.more_addresses) {
        all.push_back({"more_addresses", ip});
    }
    return all;
}

bool is_no_host(const PortConfig& port, const IpAddress& address) {
    return std::ranges::any_of(port.addresses, [&address](const routing::Prefix& own) {
        return is_network_or_broadcast(own, address);
    });
}

class References {
  public:
    References(const Config& config, Findings& findings) : config_(config), findings_(findings) {
        for (const PortConfig& port : config.ports) {
            port_names_.push_back(port.name);
            shares_hosts_ = shares_hosts_ || (port.is_socket() && port.role == Role::fabric);
            ports_complete_ = ports_complete_ && !broken(port);
        }
        for (const RouterConfig& router : config.routers) {
            router_names_.push_back(router.name);
            router_set_.insert(router.name);
        }
    }

    void run() {
        for (const PortConfig& port : config_.ports) {
            if (!broken(port) && !port.is_socket()) {
                check_ip_routes(port);
            }
        }
        check_cluster_reach();
        for (const RouterConfig& router : config_.routers) {
            if (!broken(router)) {
                check_router(router);
            }
        }
        for (const RouteConfig& route : config_.routes) {
            if (!broken(route)) {
                check_route(route);
            }
        }
        for (const AgentConfig& agent : config_.static_agents) {
            if (!broken(agent)) {
                check_agent(agent);
            }
        }
    }

  private:
    template <typename Section>
    [[nodiscard]] bool broken(const Section& section) const {
        return findings_.is_broken(section.line.number);
    }

    void fail(SectionKind kind,
              FileLine line,
              std::string_view key,
              std::string_view why,
              std::string_view allowed) {
        findings_.add(line.number, *find_key(kind, key), why, allowed);
    }

    [[nodiscard]] const PortConfig* find_port(std::string_view name) const {
        const auto found = std::ranges::find(config_.ports, name, &PortConfig::name);
        return found == config_.ports.end() ? nullptr : &*found;
    }

    static std::string unknown_name(std::string_view kind,
                                    std::string_view name,
                                    const std::vector<std::string_view>& known) {
        const std::string_view near = near_word(name, known);
        return "there is no [" + std::string(kind) + " " + std::string(name) + "]" +
               (near.empty() ? "" : ", did you mean " + std::string(near) + "?");
    }

    [[nodiscard]] std::string names_of(Role role) const {
        const auto has_role = [role](const PortConfig& port) { return port.role == role; };
        const auto text =
            joined(config_.ports | std::views::filter(has_role), ", ", &PortConfig::name);
        return text.empty() ? "none" : text;
    }

    [[nodiscard]] std::string router_names_text() const {
        constexpr std::size_t kBytesMax = 200;
        std::string text;
        for (const std::string_view name : router_names_) {
            if (text.size() > kBytesMax) {
                return text + ", ...";
            }
            text += (text.empty() ? "" : ", ") + std::string(name);
        }
        return text.empty() ? "none, there is no [router NAME]" : text;
    }

    void check_ip_routes(const PortConfig& port) {
        if (port.gateway) {
            check_gateway(port, "gateway", *port.gateway);
        }
        if (port.gateway6) {
            check_gateway(port, "gateway6", *port.gateway6);
        }
        for (const IpRoute& route : port.routes) {
            for (const IpAddress& gateway : route.gateways) {
                check_gateway(port, "routes", gateway);
            }
            check_destination(port, route.destination);
        }
    }

    void check_gateway(const PortConfig& port, std::string_view key, const IpAddress& gateway) {
        const auto refuse = [&](const std::string& why, const std::string& host) {
            fail(SectionKind::port,
                 port.line,
                 key,
                 key == "routes" ? "the gateway " + gateway.to_text() + " is " + why : why,
                 host + " in " + prefixes_text(port));
        };
        // Every link with IPv6 has the link-local prefix (RFC 4861, 5.1).
        const bool link_local = is_link_local(gateway) && has_family(port, gateway.family);
        if (!is_on_link(port, gateway) && !link_local) {
            refuse("outside the port's prefixes", "a host");
        } else if (is_own(port, gateway)) {
            refuse("the port's own address", "another host");
        } else if (is_no_host(port, gateway)) {
            refuse("the network or broadcast address", "a host");
        } else if (key == "routes" && shared_address_of(port, gateway.family) == gateway) {
            refuse("the port's virtual IP", "another host");
        }
    }

    // A host on the link is reached directly, so a route to it would have no effect.
    void check_destination(const PortConfig& port, const routing::Prefix& destination) {
        for (const routing::Prefix& own : port.addresses) {
            if (own.length <= destination.length && own.contains(destination.address)) {
                fail(SectionKind::port,
                     port.line,
                     "routes",
                     destination.to_text() + " is on the port's link, " + own.to_text(),
                     "prefixes behind a gateway");
                return;
            }
        }
    }

    // Members are not named in the file, but some fabric port must lead beyond this router.
    void check_cluster_reach() {
        const PortConfig* last = nullptr;
        for (const PortConfig& port : config_.ports) {
            if (port.role != Role::fabric) {
                continue;
            }
            if (!all_routes(port).empty() ||
                std::ranges::any_of(port.addresses, [](const routing::Prefix& own) {
                    return own.length < own.address.size() * 8;
                })) {
                return;
            }
            last = &port;
        }
        if (config_.cluster.address && ports_complete_ && last != nullptr) {
            fail(SectionKind::port,
                 last->line,
                 "addresses",
                 "no fabric port reaches another host, so none reaches a member of the cluster",
                 "a prefix with room for the other end of the link, such as /31 or /127");
        }
    }

    void check_router(const RouterConfig& router) {
        const std::vector<NamedAddress> addresses = named_addresses(router);
        for (const NamedAddress& address : addresses) {
            const auto [first, added] = router_addresses_.emplace(
                std::pair(address.ip, shares_hosts_ ? router.udp_port : 0),
                std::string_view(router.name));
            // A link-local address may be on several links.
            if (!added && (address.key == "address" || !is_link_local(address.ip))) {
                fail(SectionKind::router,
                     router.line,
                     address.key,
                     "already used by [router " + std::string(first->second) + "]",
                     first->second == router.name ? "each address once" : "one section per router");
            }
        }
        if (!router.port.empty() &&
            !check_port_name(SectionKind::router, router.line, router.port, Role::fabric)) {
            return;
        }
        for (const NamedAddress& address : addresses) {
            if (ports_complete_ && !findings_.is_full()) {
                check_reach(router, address);
            }
        }
    }

    // `udp_port` 0: that of the port.
    [[nodiscard]] bool listens_at(const PortConfig& port,
                                  const IpAddress& ip,
                                  std::uint16_t udp_port) const {
        const bool has_number =
            udp_port == 0 ? port.role == Role::fabric : udp_port == udp_port_of(config_, port);
        return port.is_socket() && has_number &&
               std::ranges::count(port.addresses, ip, &routing::Prefix::address) > 0;
    }

    void check_reach(const RouterConfig& router, const NamedAddress& address) {
        const auto refuse = [&](const std::string& why, const std::string& allowed) {
            const bool is_item = address.key == "more_addresses";
            fail(SectionKind::router,
                 router.line,
                 address.key,
                 is_item ? address.ip.to_text() + ": " + why : why,
                 allowed);
        };
        const bool is_first = address.key == "address";
        const std::vector<FabricPath> paths = paths_to_address(config_, router, address.ip);
        const std::string ports = "fabric ports: " + names_of(Role::fabric);
        if (std::ranges::any_of(config_.ports, [&](const PortConfig& port) {
                return is_own(port, address.ip) || listens_at(port, address.ip, router.udp_port);
            })) {
            refuse("an address of this router", "the address of another router");
        } else if (paths.empty() && is_first && !router.port.empty()) {
            const PortConfig& port = *find_port(router.port);
            refuse("outside the prefixes of [port " + port.name + "], which has no gateway" +
                       (all_routes(port).empty() ? "" : " to it"),
                   "a host in " + prefixes_text(port));
        } else if (paths.empty()) {
            refuse(std::string(is_first ? "no" : "no other") + " fabric port reaches this address",
                   "a host in a fabric port's prefixes, or a fabric port with a gateway; " + ports);
        } else if (is_no_host(config_.ports[paths.front().port], address.ip)) {
            refuse("the network or broadcast address", "the address of another router");
        } else if (is_first && paths.size() > 1 && is_link_local(address.ip)) {
            refuse(std::to_string(paths.size()) + " fabric ports reach this address",
                   "port = NAME selects one; " + ports);
        }
    }

    // False: the port is missing or has the wrong role, and the error was reported.
    bool check_port_name(SectionKind kind, FileLine line, const std::string& name, Role role) {
        const PortConfig* port = find_port(name);
        if (port == nullptr) {
            fail(kind,
                 line,
                 "port",
                 unknown_name("port", name, port_names_),
                 std::string(role == Role::edge ? "edge" : "fabric") + " ports: " + names_of(role));
            return false;
        }
        if (broken(*port)) {
            return false;  // the port's own errors must be mended first
        }
        if (port->role != role) {
            const bool edge = role == Role::edge;
            fail(kind,
                 line,
                 "port",
                 name + (edge ? " is a fabric port" : " is an edge port"),
                 std::string(edge ? "edge" : "fabric") + " ports: " + names_of(role));
            return false;
        }
        return true;
    }

    void check_route(const RouteConfig& route) {
        if (!router_set_.contains(route.router)) {
            const bool told = !findings_.is_full();
            fail(SectionKind::route,
                 route.line,
                 "router",
                 told ? unknown_name("router", route.router, router_names_) : "",
                 told ? router_names_text() : "");
        }
        routed_.emplace(route.agent, route.line.number);
    }

    void check_agent(const AgentConfig& agent) {
        const auto fail_at =
            [&](std::string_view key, std::string_view why, std::string_view allowed) {
                fail(SectionKind::agent, agent.line, key, why, allowed);
            };
        if (const auto route = routed_.find(agent.agent); route != routed_.end()) {
            findings_.add(agent.line.number,
                          "agent " + agent.agent.to_text(),
                          "the agent also has a [route] section in line " +
                              std::to_string(route->second) + "; allowed: one of the two sections");
        }
        if (!findings_.is_broken(SectionKind::agents) &&
            agent.capabilities.size() > config_.agents.capabilities_max) {
            fail_at("capabilities",
                    std::to_string(agent.capabilities.size()) + " capabilities",
                    "up to " + std::to_string(config_.agents.capabilities_max) +
                        " ([agents] capabilities_max)");
        }
        if (!check_port_name(SectionKind::agent, agent.line, agent.port, Role::edge)) {
            return;
        }
        const PortConfig& port = *find_port(agent.port);
        if (!has_family(port, agent.address.family)) {
            fail_at("address",
                    "[port " + port.name + "] has no address of this family",
                    "a host in " + prefixes_text(port));
        } else if (port.is_socket() && agent.mac) {
            fail_at("mac", "[port " + port.name + "] is a socket", "no mac");
        } else if (!port.is_socket() && agent.address.is_loopback()) {
            fail_at("address",
                    "only a socket port reaches loopback",
                    "a host in " + prefixes_text(port));
        } else if (is_own(port, agent.address)) {
            fail_at("address", "the port's own address", "a host in " + prefixes_text(port));
        } else if (!is_on_link(port, agent.address) && !agent.mac &&
                   !has_route_to(port, agent.address)) {
            fail_at("address",
                    "outside the prefixes of [port " + port.name + "]",
                    "a host in " + prefixes_text(port) +
                        ", or any host if mac is set or the port has a gateway");
        }
    }

    const Config& config_;
    Findings& findings_;
    bool ports_complete_ = true;
    bool shares_hosts_ = false;  // routers on sockets may have one address and different UDP ports
    std::vector<std::string_view> port_names_;
    std::vector<std::string_view> router_names_;
    std::unordered_set<std::string_view> router_set_;
    std::map<std::pair<IpAddress, int>, std::string_view> router_addresses_;
    std::unordered_map<routing::AgentId, int, routing::AgentIdHash> routed_;
};

}  // namespace

void check_references(const Config& config, Findings& findings) {
    References(config, findings).run();
    check_policies(config, findings);
    check_identity(config, findings);
}

}  // namespace posthaste::controlplane
