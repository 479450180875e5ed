// SPDX-License-Identifier: BSD-3-Clause
// Operations: commands about agents and neighbours, and `lookup`.
#include <array>
#include <charconv>
#include <cstring>
#include <span>
#include <string>
#include <utility>

#include "controlplane/command/table_page.h"
#include "controlplane/config/port_addresses.h"
#include "controlplane/operations.h"
#include "dataplane/stages/route_use.h"
#include "routing/frame/drop.h"
#include "routing/frame/frame.h"

namespace posthaste::controlplane {

namespace {

using routing::AgentId;
using routing::Drop;

template <typename Enum>
std::string_view name_in(std::span<const std::string_view> names, Enum value) {
    return names[static_cast<std::size_t>(value)];
}

Json text_or_null(const std::string& text) {
    return text.empty() ? Json(nullptr) : Json(text);
}

Json step(const char* name, std::string_view result, std::string detail) {
    return {{"step", name}, {"result", result}, {"detail", std::move(detail)}};
}

// The steps of lookup() so far.
struct Explanation {
    Json steps = Json::array();
    Drop drop = Drop::none;
};

}  // namespace

std::string Operations::mac_of(const routing::Endpoint& endpoint) const {
    if (endpoint.adjacency == routing::kNoAdjacency) {
        return endpoint.mac.to_text();
    }
    const dataplane::Adjacency& adjacency = router_.neighbours->adjacencies()[endpoint.adjacency];
    return adjacency.resolved ? adjacency.mac.to_text() : std::string();
}

Json Operations::agent_row(const routing::AgentRecord& record) const {
    const routing::Registration& agent = record.registration;
    const std::uint64_t now_ms = router_.now_ms();
    Json expires = nullptr;
    if (agent.origin == routing::Origin::registered) {
        // Lcores renew the lease in the Fib. The Rib reads it only when the deadline has come.
        const routing::FibEntry* entry = router_.fib->find(agent.agent);
        const std::uint32_t heard = entry == nullptr ? 0 : router_.fib->last_heard_ms(*entry);
        const std::uint32_t silent = static_cast<std::uint32_t>(now_ms) - heard;
        expires = silent < agent.lease_ms ? agent.lease_ms - silent : 0;
    }
    return {{"agent", agent.agent.to_text()},
            {"name", text_or_null(agent.name)},
            {"state", name_in(routing::kAgentStateNames, agent.state)},
            {"origin", name_in(routing::kOriginNames, agent.origin)},
            {"port", router_.config.ports[agent.endpoint.port].name},
            {"address", agent.endpoint.ip.to_text()},
            {"udp_port", agent.endpoint.udp_port},
            {"unreachable", record.unreachable},
            {"mac", text_or_null(mac_of(agent.endpoint))},
            {"expires_in_ms", expires},
            {"moves", record.moves}};
}

Outcome Operations::show_agents(const Page& page) {
    std::uint16_t only = kNoPort;
    if (!page.port.empty()) {
        only = port_index(router_.config, page.port);
        if (only == kNoPort) {
            return refuse(code::not_found, "no port " + page.port);
        }
    }
    Outcome found = page_of(router_.rib.agents(),
                            page,
                            "agents",
                            [this, only](const routing::AgentRecord& record, Json& rows) {
                                if (only == kNoPort || record.registration.endpoint.port == only) {
                                    rows.push_back(agent_row(record));
                                    rows.back()["capability_count"] = record.offers.size();
                                }
                            });
    if (found && only != kNoPort) {
        (*found)["total"] = router_.rib.agents_on_port(only);
    }
    return found;
}

Outcome Operations::show_agent(const AgentId& agent) {
    const routing::AgentRecord* record = router_.rib.find_agent(agent);
    if (record == nullptr) {
        const routing::FibEntry* const entry = router_.fib->find(agent);
        return refuse(code::not_found,
                      entry == nullptr || entry->kind != routing::RouteKind::remote
                          ? "no agent " + agent.to_text() + " on this router"
                          : "agent " + agent.to_text() + " is not on this router, but routed to " +
                                router_.router_table->routers()[entry->router].config.name);
    }
    const std::uint64_t now_ms = router_.now_ms();
    Json row = agent_row(*record);
    const bool leased = record->registration.origin == routing::Origin::registered;
    const routing::FibEntry* entry = router_.fib->find(agent);
    row["epoch"] = record->registration.epoch;
    row["multi"] = record->registration.multi;
    row["lease_ms"] = leased ? Json(record->registration.lease_ms) : Json(nullptr);
    row["last_heard_ms"] =
        leased && entry != nullptr
            ? Json(static_cast<std::uint32_t>(now_ms) - router_.fib->last_heard_ms(*entry))
            : Json(nullptr);
    row["registered_ms"] = now_ms - record->registered_at_ms;
    constexpr std::array<const char*, 3> kStabilityNames = {"normal", "stable", "unstable"};
    row["stability"] = kStabilityNames[static_cast<std::size_t>(record->stability)];
    std::optional<routing::AccessLog::Use> use;
    if (entry != nullptr) {
        use = router_.fib_maintenance->access().find(entry->agent_slot,
                                                     static_cast<std::uint32_t>(now_ms));
    }
    row["used_ms"] = use.has_value() ? Json(use->used_ms) : Json(nullptr);
    row["frames_estimated"] =
        use.has_value() ? std::uint64_t{use->uses} * dataplane::kUseSampling : std::uint64_t{0};
    row["capabilities"] = Json::array();
    row["patterns"] = Json::array();
    for (const routing::Offer& offer : router_.rib.offers_of(record->offers)) {
        row[offer.kind == routing::OfferKind::name ? "capabilities" : "patterns"].push_back(
            routing::to_text(offer));
    }
    const routing::Load load =
        entry == nullptr ? routing::Load{} : router_.fib->loads().get(entry->agent_slot);
    row["load_per_mille"] = load.per_mille;
    row["queue_depth"] = load.queue_depth;
    return row;
}

Outcome Operations::show_neighbours(const Page& page) {
    const std::uint64_t now_ms = router_.now_ms();
    const std::vector<NeighbourRow> all = router_.neighbours->rows();
    std::size_t first = 0;
    if (!page.after.empty() &&
        std::from_chars(page.after.data(), page.after.data() + page.after.size(), first).ec !=
            std::errc{}) {
        return refuse(code::usage, "after: " + page.after + " is not a cursor of this router");
    }
    Json rows = Json::array();
    std::size_t i = first;
    for (; i < all.size() && rows.size() < page.limit; ++i) {
        const NeighbourRow& neighbour = all[i];
        const std::string& port = router_.config.ports[neighbour.port].name;
        if (!page.port.empty() && page.port != port) {
            continue;
        }
        rows.push_back(
            {{"port", port},
             {"address", neighbour.ip.to_text()},
             {"mac", neighbour.mac.has_value() ? Json(neighbour.mac->to_text()) : Json(nullptr)},
             {"state", name_of(neighbour.state)},
             {"held", neighbour.held},
             {"age_ms",
              neighbour.confirmed_at_ms == 0 ? Json(nullptr)
                                             : Json(now_ms - neighbour.confirmed_at_ms)}});
    }
    return Json{{"neighbours", rows},
                {"total", all.size()},
                {"next", i < all.size() ? Json(std::to_string(i)) : Json(nullptr)}};
}

namespace {

void explain_hop(const Router& router, const routing::FibEntry& entry, Explanation& found) {
    const bool local = entry.kind == routing::RouteKind::local;
    std::uint16_t port = entry.endpoint.port;
    routing::IpAddress ip = entry.endpoint.ip;
    const dataplane::ForwardingState& forwarding = router.forwarding->read();
    if (entry.endpoint.adjacency != routing::kNoAdjacency) {
        const dataplane::Adjacency& adjacency = forwarding.adjacencies[entry.endpoint.adjacency];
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
    const std::string& name = router.config.ports[port].name;
    found.steps.push_back(step("egress",
                               egress.up ? "up" : "down",
                               "port " + name + (egress.up ? " sends" : " has no link")));
    if (!egress.up) {
        found.drop = Drop::port_down;
        return;
    }
    const std::size_t headers =
        (ip.family == routing::Family::ipv6 ? 40U : 20U) + 8U + routing::kHeaderBytesMin;
    const bool has_source = ip.family == routing::Family::ipv6 ? egress.rules.ipv6_count > 0
                                                               : egress.rules.ipv4_count > 0;
    if (!has_source) {
        found.drop = Drop::no_source_address;
        return;
    }
    found.steps.push_back(step("mtu",
                               std::to_string(egress.mtu),
                               "payloads of up to " + std::to_string(egress.mtu - headers) +
                                   " bytes fit behind a header without TLVs"));
}

// Whether lcores use this route to another router. If not, they treat the agent as unknown.
bool is_good(const Router& router, const routing::FibEntry& entry) {
    return entry.fresh(static_cast<std::uint32_t>(router.now_ms())) &&
           !router.fib->routers().out(entry.router);
}

Json step_of_masked(const RouterSlot& slot) {
    if (slot.withdrawn) {
        return step("route", "withdrawn", "an operator disabled the routes through this router");
    }
    return slot.out ? step("route", "out", "the cluster has detected that this router failed")
                    : step("route", "out", "this router does not answer on the fabric");
}

void explain_route(const Router& router, const routing::FibEntry& entry, Explanation& found) {
    found.steps.push_back(step("fib", "remote", "a route to another router"));
    const auto& routers = router.router_table->routers();
    if (entry.router < routers.size()) {
        const RouterConfig& next = routers[entry.router].config;
        found.steps.push_back(step("router", next.name, "listens at " + next.address.to_text()));
    }
    if (!is_good(router, entry)) {
        found.steps.push_back(router.fib->routers().out(entry.router)
                                  ? step_of_masked(routers[entry.router])
                                  : step("route", "stale", "the route has expired"));
        found.drop = Drop::unknown_agent;
        return;
    }
    explain_hop(router, entry, found);
}

// An agent that is attached here. While it is draining or stopped, it may run at another router,
// too; frames for it then go there.
void explain_session(const Router& router, const routing::FibEntry& entry, Explanation& found) {
    found.steps.push_back(step("fib", "local", "the agent is attached to this router"));
    const auto& routers = router.forwarding->read().routers;
    const bool elsewhere =
        entry.router < routers.size() && !router.fib->routers().out(entry.router);
    found.steps.push_back(step("state",
                               name_in(routing::kAgentStateNames, entry.state),
                               elsewhere ? "frames for it go to another router, where it runs"
                               : entry.state == routing::AgentState::stopped
                                   ? "a stopped agent receives no frames"
                                   : "frames for it are delivered"));
    if (elsewhere) {
        explain_route(router, routers[entry.router], found);
        return;
    }
    if (entry.state == routing::AgentState::stopped) {
        found.drop = Drop::agent_stopped;
        return;
    }
    const routing::Endpoint& endpoint = entry.endpoint;
    found.steps.push_back(
        step("endpoint",
             router.config.ports[endpoint.port].name,
             "at " + endpoint.ip.to_text() + ", UDP port " + std::to_string(endpoint.udp_port)));
    explain_hop(router, entry, found);
}

}  // namespace

Outcome Operations::lookup(const AgentId& agent) {
    Explanation found;
    std::string_view answer = "unknown";
    const routing::FibEntry* entry = router_.fib->find(agent);
    if (entry == nullptr) {
        found.steps.push_back(step("fib", "unknown", "no agent and no route has this UUID"));
        found.drop = Drop::unknown_agent;
    } else if (entry->kind == routing::RouteKind::local) {
        answer = "local";
        explain_session(router_, *entry, found);
    } else {
        answer = is_good(router_, *entry) ? "remote" : "unknown";
        explain_route(router_, *entry, found);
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
