// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/routes/explain_lookup.h"

#include <algorithm>
#include <cstddef>
#include <ranges>
#include <string>
#include <string_view>
#include <utility>

#include "controlplane/config/joined.h"
#include "routing/frame/drop.h"
#include "routing/frame/frame.h"

namespace posthaste::controlplane {

namespace {

using routing::Drop;

Json step(const char* name, std::string_view result, std::string detail) {
    return {{"step", name}, {"result", result}, {"detail", std::move(detail)}};
}

// The steps of explain_lookup() so far.
struct Explanation {
    Json steps = Json::array();
    Drop drop = Drop::none;
};

void explain_hop(const LookupBasis& basis, const routing::FibEntry& entry, Explanation& found) {
    const bool local = entry.kind == routing::RouteKind::local;
    std::uint16_t port = entry.endpoint.port;
    routing::IpAddress ip = entry.endpoint.ip;
    const dataplane::ForwardingState& forwarding = basis.state;
    std::uint32_t bytes_max = dataplane::Adjacency{}.bytes_max;
    if (entry.endpoint.adjacency != routing::kNoAdjacency) {
        const dataplane::Adjacency& adjacency = forwarding.adjacencies[entry.endpoint.adjacency];
        bytes_max = adjacency.bytes_max;
        if (!local) {
            port = adjacency.port;
            ip = adjacency.ip;
        }
        found.steps.push_back(step(
            "adjacency",
            adjacency.resolved ? "resolved" : "unresolved",
            adjacency.resolved ? "the MAC address of the next hop is " + adjacency.mac.to_text()
                               : "no ARP or ND reply from " + adjacency.ip.to_text() +
                                     " yet; the first frames wait for it"));
    } else {
        found.steps.push_back(step(
            "adjacency",
            "none",
            "the MAC address " + entry.endpoint.mac.to_text() + " is known from the registration"));
    }
    const dataplane::PortView& egress = forwarding.ports[port];
    const std::string& name = basis.config.ports[port].name;
    found.steps.push_back(step("egress",
                               egress.up ? "up" : "down",
                               "port " + name + (egress.up ? " sends" : " has no link")));
    if (!egress.up) {
        found.drop = Drop::port_down;
        return;
    }
    bytes_max = std::min(bytes_max, forwarding.bytes_max_to(port, ip));
    const bool has_source = ip.family == routing::Family::ipv6 ? egress.rules.ipv6_count > 0
                                                               : egress.rules.ipv4_count > 0;
    if (!has_source) {
        found.drop = Drop::no_source_address;
        return;
    }
    found.steps.push_back(step("mtu",
                               std::to_string(bytes_max + routing::ip_udp_bytes(ip.family)),
                               "payloads of up to " +
                                   std::to_string(bytes_max - routing::kHeaderBytesMin) +
                                   " bytes fit behind a header without TLVs"));
}

// Whether lcores use this route to another router. If not, they treat the agent as unknown.
bool is_good(const LookupBasis& basis, const routing::FibEntry& entry) {
    return entry.fresh(static_cast<std::uint32_t>(basis.now_ms)) &&
           !basis.fib.routers().out(entry.router);
}

Json step_of_masked(const RouterSlot& slot) {
    if (slot.withdrawn) {
        return step("route", "withdrawn", "an operator disabled the routes through this router");
    }
    return slot.out ? step("route", "out", "the cluster has detected that this router failed")
                    : step("route", "out", "this router does not answer on the fabric");
}

Json step_of_paths(const Config& config, std::span<const RouterPath> paths) {
    const auto text = [&config](const RouterPath& path) { return to_text(config, path.to); };
    const auto names = joined(paths | std::views::filter(&RouterPath::in_use), ", ", text);
    return step("paths",
                std::to_string(std::ranges::count_if(paths, &RouterPath::in_use)),
                "each conversation takes one of " + names);
}

void explain_route(const LookupBasis& basis, const routing::FibEntry& entry, Explanation& found) {
    found.steps.push_back(step("fib", "remote", "a route to another router"));
    const auto& routers = basis.router_table.routers();
    if (entry.router < routers.size()) {
        const RouterConfig& next = routers[entry.router].config;
        found.steps.push_back(step("router", next.name, "listens at " + next.address.to_text()));
        const std::span paths = routers[entry.router].paths.all();
        if (const auto& detour = routers[entry.router].detour) {
            found.steps.push_back(
                step("detour",
                     routers[detour->via].config.name,
                     "the direct path does not answer; this router relays the frames"));
        } else if (std::ranges::count_if(paths, &RouterPath::in_use) > 1) {
            found.steps.push_back(step_of_paths(basis.config, paths));
        }
    }
    if (!is_good(basis, entry)) {
        found.steps.push_back(basis.fib.routers().out(entry.router)
                                  ? step_of_masked(routers[entry.router])
                                  : step("route", "stale", "the route has expired"));
        found.drop = Drop::unknown_agent;
        return;
    }
    explain_hop(basis, entry, found);
}

// An agent that is attached here. While it is draining or stopped, it may run at another router,
// too; frames for it then go there.
void explain_session(const LookupBasis& basis, const routing::FibEntry& entry, Explanation& found) {
    found.steps.push_back(step("fib", "local", "the agent is attached to this router"));
    const auto& routers = basis.state.routers;
    const bool elsewhere = entry.router < routers.size() && !basis.fib.routers().out(entry.router);
    found.steps.push_back(step("state",
                               routing::kAgentStateNames[static_cast<std::size_t>(entry.state)],
                               elsewhere ? "frames for it go to another router, where it runs"
                               : entry.state == routing::AgentState::stopped
                                   ? "a stopped agent receives no frames"
                                   : "frames for it are delivered"));
    if (elsewhere) {
        explain_route(basis, routers[entry.router], found);
        return;
    }
    if (entry.state == routing::AgentState::stopped) {
        found.drop = Drop::agent_stopped;
        return;
    }
    const routing::Endpoint& endpoint = entry.endpoint;
    found.steps.push_back(
        step("endpoint",
             basis.config.ports[endpoint.port].name,
             "at " + endpoint.ip.to_text() + ", UDP port " + std::to_string(endpoint.udp_port)));
    explain_hop(basis, entry, found);
}

}  // namespace

Json explain_lookup(const LookupBasis& basis, const routing::AgentId& agent) {
    Explanation found;
    std::string_view answer = "unknown";
    const routing::FibEntry* entry = basis.fib.find(agent);
    if (entry == nullptr) {
        found.steps.push_back(step("fib", "unknown", "no agent and no route has this UUID"));
        found.drop = Drop::unknown_agent;
    } else if (entry->kind == routing::RouteKind::local) {
        answer = "local";
        explain_session(basis, *entry, found);
    } else {
        answer = is_good(basis, *entry) ? "remote" : "unknown";
        explain_route(basis, *entry, found);
    }
    const routing::ErrorCode error = routing::error_of(found.drop);
    const bool dropped = found.drop != Drop::none;
    return Json{
        {"agent", agent.to_text()},
        {"answer", answer},
        {"forwarded", !dropped},
        {"drop", dropped ? Json(routing::name_of(found.drop)) : Json(nullptr)},
        {"error",
         dropped ? Json(routing::kErrorNames[static_cast<std::size_t>(error)]) : Json(nullptr)},
        {"steps", found.steps}};
}

}  // namespace posthaste::controlplane
