// SPDX-License-Identifier: BSD-3-Clause
// Operations: commands that list the other routers, and the routes to agents there.
#include <optional>
#include <string>
#include <string_view>

#include "controlplane/command/list_cursor.h"
#include "controlplane/command/table_page.h"
#include "controlplane/config/port_addresses.h"
#include "controlplane/operations.h"

namespace posthaste::controlplane {

namespace {

using routing::AgentId;

constexpr std::string_view kClaimedCursor = "claimed:";

std::string_view path_state(const Router& router, std::uint16_t adjacency) {
    return kPathStateNames[static_cast<std::size_t>(router.path_tests.state_of(adjacency))];
}

struct RouteRow {
    AgentId agent;
    std::uint16_t router = 0;
    std::uint16_t adjacency = 0;
    std::string_view origin;
    std::uint64_t expires_at_ms = 0;  // 0: never
    bool is_shown = true;             // lcores use it, unless its router is out
};

Json to_json(const Router& router, const RouteRow& route) {
    const RouterSlot& slot = router.router_table->routers()[route.router];
    const std::uint64_t now_ms = router.now_ms();
    const std::uint64_t end_ms = route.expires_at_ms;
    return {{"agent", route.agent.to_text()},
            {"router", slot.config.name},
            {"origin", route.origin},
            {"in_use", route.is_shown && slot.in_use() && (end_ms == 0 || end_ms > now_ms)},
            {"resolved", router.neighbours->adjacencies()[route.adjacency].resolved},
            {"expires_in_ms",
             end_ms == 0 ? Json(nullptr) : Json(end_ms > now_ms ? end_ms - now_ms : 0)}};
}

// The routers whose routes a page lists.
class RouterFilter {
  public:
    // No router of that name: it selects none.
    RouterFilter(const Router& router, const Page& page)
        : router_(router),
          all_(page.router.empty() && page.port.empty()),
          only_(page.router.empty() ? std::nullopt : router.router_table->find_router(page.router)),
          any_router_(page.router.empty()),
          port_(page.port.empty() ? kNoPort : port_index(router.config, page.port)),
          any_port_(page.port.empty()) {}

    [[nodiscard]] bool selects(std::uint16_t router) const {
        return all_ || ((any_router_ || only_ == router) &&
                        (any_port_ || router_.router_table->routers()[router].port == port_));
    }

    [[nodiscard]] std::uint64_t routes() const {
        if (all_) {
            return router_.rib.routes().size() + router_.fib_writer->claims();
        }
        std::uint64_t sum = 0;
        for (std::size_t i = 0; i < router_.router_table->routers().size(); ++i) {
            const auto router = static_cast<std::uint16_t>(i);
            if (selects(router)) {
                sum += router_.rib.routes_to(router) + router_.fib_writer->claims_to(router);
            }
        }
        return sum;
    }

  private:
    const Router& router_;
    bool all_;
    std::optional<std::uint16_t> only_;
    bool any_router_;
    std::uint16_t port_;
    bool any_port_;
};

// Adds routes to claimed agents from the Fib, from this agent slot on, and sets the next cursor. An
// agent keeps its slot, so a route that stays appears exactly once.
void add_claimed_routes(const Router& router,
                        const RouterFilter& filter,
                        std::size_t slot,
                        std::size_t limit,
                        Json& page) {
    const routing::Fib& fib = *router.fib;
    const std::size_t end = std::min<std::size_t>(fib.entry_count(), slot + kBucketsPerPage);
    for (; slot < end && page["routes"].size() < limit; ++slot) {
        const auto number = static_cast<std::uint32_t>(slot);
        if (!router.fib_writer->is_claimed(number)) {
            continue;
        }
        const routing::FibEntry& entry = *fib.entry_of_slot(number);
        if (filter.selects(entry.router)) {
            page["routes"].push_back(to_json(router,
                                             {.agent = entry.agent,
                                              .router = entry.router,
                                              .adjacency = entry.endpoint.adjacency,
                                              .origin = "claimed"}));
        }
    }
    page["next"] = slot < fib.entry_count()
                       ? Json(std::string(kClaimedCursor) + std::to_string(slot))
                       : Json(nullptr);
}

}  // namespace

// First the routes of the configuration and of operators, then those to claimed agents.
Outcome Operations::show_routes(const Page& page) {
    const bool goes_on = page.after.starts_with(kClaimedCursor);
    const auto slot = read_position(goes_on ? page.after.substr(kClaimedCursor.size()) : "");
    if (!slot) {
        return tl::unexpected(slot.error());
    }
    const RouterFilter filter(router_, page);
    const auto add_row = [this, &filter](const routing::RouteRecord& route, Json& rows) {
        if (!filter.selects(route.router)) {
            return;
        }
        const routing::FibEntry* const entry = router_.fib->find(route.agent);
        const bool is_shown = entry != nullptr && entry->kind == routing::RouteKind::remote &&
                              !router_.fib_writer->is_claimed(entry->agent_slot);
        rows.push_back(
            to_json(router_,
                    {.agent = route.agent,
                     .router = route.router,
                     .adjacency = route.adjacency,
                     .origin = routing::kOriginNames[static_cast<std::size_t>(route.origin)],
                     .expires_at_ms = route.expires_at_ms,
                     .is_shown = is_shown}));
    };
    Outcome found = goes_on ? Outcome(Json{{"routes", Json::array()}, {"next", nullptr}})
                            : page_of(router_.rib.routes(), page, "routes", add_row);
    if (found) {
        if ((*found)["next"].is_null()) {
            add_claimed_routes(router_, filter, *slot, page.limit, *found);
        }
        (*found)["total"] = filter.routes();
    }
    return found;
}

Outcome Operations::show_routers() {
    Json rows = Json::array();
    for (std::size_t i = 0; i < router_.router_table->routers().size(); ++i) {
        const RouterSlot& slot = router_.router_table->routers()[i];
        if (!slot.used) {
            continue;
        }
        const dataplane::Adjacency& adjacency = router_.neighbours->adjacencies()[slot.adjacency];
        const PortConfig& port = router_.config.ports[slot.port];
        const bool on_link = is_on_link(port, slot.config.address);
        const auto& gateway = gateway_of(port, slot.config.address.family);
        rows.push_back(
            {{"router", slot.config.name},
             {"address", slot.config.address.to_text()},
             {"port", port.name},
             {"udp_port", adjacency.udp_port},
             {"next_hop",
              on_link || !gateway.has_value() ? slot.config.address.to_text() : gateway->to_text()},
             {"mac", adjacency.resolved ? Json(adjacency.mac.to_text()) : Json(nullptr)},
             {"resolved", adjacency.resolved},
             {"withdrawn", slot.withdrawn},
             {"out", slot.out},
             {"path", path_state(router_, slot.adjacency)},
             {"second_address",
              slot.config.second_address ? Json(slot.config.second_address->to_text())
                                         : Json(nullptr)},
             {"second_path",
              slot.second_adjacency == routing::kNoAdjacency
                  ? Json(nullptr)
                  : Json(path_state(router_, slot.second_adjacency))},
             {"on_second_path", slot.on_second_path},
             {"member", slot.member.has_value()},
             {"routes",
              router_.rib.routes_to(static_cast<std::uint16_t>(i)) +
                  router_.fib_writer->claims_to(static_cast<std::uint16_t>(i))}});
    }
    return rows;
}

}  // namespace posthaste::controlplane
