// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/routes/routes_module.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "controlplane/core/table_watch.h"
#include "controlplane/routes/places.h"
#include "dataplane/burst/forwarding_state.h"

namespace posthaste::controlplane {

namespace {

// The most next hops that need ARP or ND: routers, and agents without a MAC address.
std::size_t next_hops_after(const routing::Rib& rib, const RouterTable& table, const Config& next) {
    const auto lacks_mac = [](const AgentConfig& agent) { return !agent.mac.has_value(); };
    std::size_t count =
        next.routers.size() + table.members_alone() +
        static_cast<std::size_t>(std::ranges::count_if(next.static_agents, lacks_mac));
    for (const auto& [id, record] : rib.agents()) {
        count += record.registration.origin == routing::Origin::operator_set &&
                         record.registration.endpoint.adjacency != routing::kNoAdjacency
                     ? 1U
                     : 0U;
    }
    return count;
}

// The table that is too small for the next configuration; nullopt: everything fits.
std::optional<std::string> lack_of_room(const routing::Rib& rib,
                                        const RouterTable& table,
                                        const Config& next) {
    if (const std::size_t wanted = places_after(rib, next); wanted > next.agents.agents_max) {
        return "[agents] agents_max is " + std::to_string(next.agents.agents_max) + ", but " +
               std::to_string(wanted) + " agents and routes are needed; nothing was changed";
    }
    if (const std::size_t wanted = next_hops_after(rib, table, next);
        wanted > next.neighbours.neighbours_max) {
        return "[neighbours] neighbours_max is " + std::to_string(next.neighbours.neighbours_max) +
               ", but " + std::to_string(wanted) + " next hops are needed; nothing was changed";
    }
    return std::nullopt;
}

}  // namespace

RoutesModule::RoutesModule(const Parts& parts)
    : parts_(parts),
      live_fib_({.config = parts.config,
                 .clock = parts.clock,
                 .fib = parts.fib,
                 .events = parts.events,
                 .fib_maintenance = parts.fib_maintenance}),
      fib_writer_(parts.rib, live_fib_),
      router_table_(
          parts.rib, parts.neighbours, parts.fib.routers(), parts.fib.routers_to_avoid()) {}

std::optional<OperationError> RoutesModule::check(const Config& next) const {
    if (auto lack = lack_of_room(parts_.rib, router_table_, next); lack.has_value()) {
        return OperationError{std::string(code::full), std::move(*lack), {}};
    }
    return std::nullopt;
}

tl::expected<void, std::string> RoutesModule::configure(const Config& config,
                                                        std::uint64_t now_ms) {
    return router_table_.apply(config, now_ms);
}

bool RoutesModule::poll(Phase phase, std::uint64_t now_ms) {
    switch (phase) {
        case Phase::routes:
            // If the Fib has no free entry until a grace period ends, the rest follows in the next
            // cycle.
            static_cast<void>(fib_writer_.write_changes());
            break;
        case Phase::upkeep:
            watch_routes();
            router_table_.note_outages(now_ms);
            break;
        default:
            break;
    }
    return false;
}

void RoutesModule::contribute(dataplane::ForwardingState& state) const {
    for (const RouterSlot& slot : router_table_.routers()) {
        routing::FibEntry route;
        route.kind = routing::RouteKind::remote;
        route.router = static_cast<std::uint16_t>(state.routers.size());
        route.endpoint.adjacency = slot.used ? slot.adjacency : routing::kNoAdjacency;
        state.routers.push_back(route);
    }
}

void RoutesModule::add_names(ValueKind kind, std::vector<std::string>& names) const {
    for (const RouterSlot& slot : router_table_.routers()) {  // also of the cluster
        if (kind == ValueKind::router && slot.used) {
            names.push_back(slot.config.name);
        }
    }
}

void RoutesModule::watch_routes() {
    watch_table(
        table_alarm_,
        {.name = "route table",
         .used = fib_writer_.agents(),
         .capacity = parts_.config.agents.agents_max,
         .key = "[agents] agents_max",
         .when_full = "routes of other routers wait or are removed for local agents, and new "
                      "agents are refused once no such route is left",
         .advice = "raise agents_max and restart"});
}

}  // namespace posthaste::controlplane
