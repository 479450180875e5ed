// SPDX-License-Identifier: BSD-3-Clause
// Operations: commands that change something. Before the answer, the lcores apply the
// change, and the store has written it if it keeps the agent.
#include <unistd.h>

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "controlplane/agents/port_removal.h"
#include "controlplane/command/outcome.h"
#include "controlplane/config/port_addresses.h"
#include "controlplane/operations.h"
#include "controlplane/ports/port_options.h"
#include "controlplane/process/log.h"
#include "controlplane/routes/places.h"
#include "controlplane/store/settled_answer.h"

namespace posthaste::controlplane {

namespace {

using routing::AgentId;
using routing::ErrorCode;
using routing::Origin;

OperationError error_of(const routing::RibError& error) {
    std::string_view why = code::failed;
    if (error.code == ErrorCode::unknown_agent) {
        why = code::not_found;
    } else if (error.code == ErrorCode::unauthorised) {
        why = code::conflict;
    } else if (error.code == ErrorCode::overloaded) {
        why = code::full;
    } else if (error.code == ErrorCode::malformed) {
        why = code::usage;
    }
    return OperationError{std::string(why), error.detail, {}};
}

// The most next hops that need ARP or ND: routers, and agents without a MAC address.
std::size_t next_hops_after(const Router& router, const Config& next) {
    const auto lacks_mac = [](const AgentConfig& agent) { return !agent.mac.has_value(); };
    std::size_t count =
        next.routers.size() + router.router_table->members_alone() +
        static_cast<std::size_t>(std::ranges::count_if(next.static_agents, lacks_mac));
    for (const auto& [id, record] : router.rib.agents()) {
        count += record.registration.origin == Origin::operator_set &&
                         record.registration.endpoint.adjacency != routing::kNoAdjacency
                     ? 1U
                     : 0U;
    }
    return count;
}

// The table that is too small for the next configuration; nullopt: everything fits.
std::optional<std::string> lack_of_room(const Router& router, const Config& next) {
    if (const std::size_t wanted = places_after(router.rib, next);
        wanted > next.agents.agents_max) {
        return "[agents] agents_max is " + std::to_string(next.agents.agents_max) + ", but " +
               std::to_string(wanted) + " agents and routes are needed; nothing was changed";
    }
    if (const std::size_t wanted = next_hops_after(router, next);
        wanted > next.neighbours.neighbours_max) {
        return "[neighbours] neighbours_max is " + std::to_string(next.neighbours.neighbours_max) +
               ", but " + std::to_string(wanted) + " next hops are needed; nothing was changed";
    }
    return std::nullopt;
}

// The reason why the port cannot reach an agent at that address; nullopt: it can.
std::optional<std::string> unreachable(const PortConfig& port, const AgentAddition& addition) {
    const routing::IpAddress& address = addition.address;
    if (!address.is_unicast_host() || is_own(port, address)) {
        return address.to_text() + " is not the address of another host";
    }
    if (!has_family(port, address.family)) {
        return "port " + port.name + " has no address of this family: " + prefixes_text(port);
    }
    if (!is_on_link(port, address) && !addition.mac.has_value() &&
        !gateway_of(port, address.family).has_value()) {
        return address.to_text() + " is outside the prefixes of port " + port.name + " (" +
               prefixes_text(port) + "), which has no gateway; set --mac, or use another port";
    }
    return std::nullopt;
}

// The policies whose file has other rules than before.
std::vector<std::string> changed_rule_files(const BuiltPolicies& running,
                                            const BuiltPolicies& next,
                                            const Config& config) {
    std::vector<std::string> changes;
    if (running.policies == nullptr || next.policies == nullptr) {
        return changes;
    }
    for (std::size_t i = 0; i < next.policies->size(); ++i) {
        const routing::Policy& policy = (*next.policies)[i];
        const auto before =
            std::ranges::find(*running.policies, policy.name, &routing::Policy::name);
        const auto expression = &routing::PolicyRule::expression;
        if (!config.content_policies[i].rules.empty() && before != running.policies->end() &&
            !std::ranges::equal(before->rules, policy.rules, {}, expression, expression)) {
            changes.push_back("[policy " + policy.name +
                              "] number of rules: " + std::to_string(before->rules.size()) +
                              " -> " + std::to_string(policy.rules.size()));
        }
    }
    return changes;
}

}  // namespace

std::optional<OperationError> Operations::not_storable(const AgentId& agent) const {
    const routing::AgentRecord* const known = router_.rib.find_agent(agent);
    if (router_.saved == nullptr || known == nullptr ||
        known->registration.origin != Origin::registered || router_.saved->refusal().empty()) {
        return std::nullopt;
    }
    return OperationError{std::string(code::refused),
                          std::string(router_.saved->refusal()) + "; nothing was changed",
                          {}};
}

Reply Operations::answer_when_stored(const AgentId& agent, Json answer) {
    if (router_.saved != nullptr) {
        router_.saved->turn();
        if (const std::uint64_t ticket = router_.saved->awaited(agent); ticket != 0) {
            return {.ongoing = std::make_unique<SettledAnswer>(
                        *router_.saved, ticket, std::move(answer), [this] {
                            return router_.now_ms();
                        })};
        }
    }
    return {std::move(answer)};
}

Reply Operations::add_agent(const AgentAddition& addition) {
    const std::uint16_t port = port_index(router_.config, addition.port);
    if (port == kNoPort) {
        return {refuse(code::not_found, "no port " + addition.port)};
    }
    if (router_.config.ports[port].role != dataplane::Role::edge) {
        return {refuse(code::conflict, "port " + addition.port + " is not an edge port")};
    }
    if (auto why = unreachable(router_.config.ports[port], addition); why.has_value()) {
        return {refuse(code::conflict, std::move(*why))};
    }
    const routing::AgentRecord* known = router_.rib.find_agent(addition.agent);
    if (known != nullptr && known->registration.origin == Origin::configured) {
        return {
            refuse(code::conflict,
                   "agent " + addition.agent.to_text() + " is defined in the configuration file")};
    }
    if (auto why = not_storable(addition.agent); why.has_value()) {
        return {tl::unexpected(std::move(*why))};
    }
    routing::Registration registration;
    registration.agent = addition.agent;
    registration.origin = Origin::operator_set;
    registration.endpoint.port = port;
    registration.endpoint.ip = addition.address;
    registration.endpoint.udp_port = addition.udp_port.value_or(router_.config.dataplane.udp_port);
    if (addition.mac.has_value()) {
        registration.endpoint.mac = *addition.mac;
    }
    registration.name = addition.name;
    registration.offers = routing::offers_from_texts(addition.capabilities);
    const auto outcome = router_.router_table->add_agent(std::move(registration), router_.now_ms());
    if (!outcome.has_value()) {
        return {tl::unexpected(error_of(outcome.error()))};
    }
    publish();
    return answer_when_stored(
        addition.agent,
        {{"agent", addition.agent.to_text()},
         {"outcome", routing::kRegisterOutcomeNames[static_cast<std::size_t>(*outcome)]}});
}

Reply Operations::remove_agent(const AgentId& agent) {
    const routing::AgentRecord* known = router_.rib.find_agent(agent);
    if (known == nullptr) {
        return {refuse(code::not_found, "no agent " + agent.to_text() + " on this router")};
    }
    if (known->registration.origin == Origin::configured) {
        return {refuse(code::conflict,
                       "agent " + agent.to_text() + " is defined in the configuration file")};
    }
    if (auto why = not_storable(agent); why.has_value()) {
        return {tl::unexpected(std::move(*why))};
    }
    const std::uint16_t port = known->registration.endpoint.port;
    const auto removed = router_.router_table->remove_agent(agent, router_.now_ms());
    if (!removed.has_value()) {
        return {tl::unexpected(error_of(removed.error()))};
    }
    router_.patterns->supersede(agent, nullptr, PatternValidator::kAll);
    publish();
    return answer_when_stored(agent,
                              {{"agent", agent.to_text()},
                               {"port", router_.config.ports[port].name},
                               {"removed", 1},
                               {"left", router_.rib.agents_on_port(port)},
                               {"outcome", "removed"}});
}

Reply Operations::remove_agents(const std::string& port) {
    if (router_.saved != nullptr && !router_.saved->refusal().empty()) {
        return {
            refuse(code::refused, std::string(router_.saved->refusal()) + "; nothing was changed")};
    }
    return {.ongoing = std::make_unique<PortRemoval>(
                router_, control_loop_, port_index(router_.config, port))};
}

Reply Operations::set_state(const AgentId& agent, routing::AgentState state) {
    if (auto why = not_storable(agent); why.has_value()) {
        return {tl::unexpected(std::move(*why))};
    }
    const auto changed = router_.rib.set_state(agent, state);
    if (!changed.has_value()) {
        return {tl::unexpected(error_of(changed.error()))};
    }
    publish();
    return answer_when_stored(
        agent,
        {{"agent", agent.to_text()},
         {"outcome", routing::kAgentStateNames[static_cast<std::size_t>(state)]}});
}

Outcome Operations::add_route(const AgentId& agent, const std::string& router, unsigned seconds) {
    const auto index = router_.router_table->find_router(router);
    if (!index.has_value()) {
        return refuse(code::not_found, "no router " + router);
    }
    const routing::RouteRecord* known = router_.rib.find_route(agent);
    if (known != nullptr && known->origin == Origin::configured) {
        return refuse(code::conflict,
                      "the route of " + agent.to_text() + " is defined in the configuration file");
    }
    const std::uint64_t now_ms = router_.now_ms();
    const std::uint64_t end_ms = seconds == 0 ? 0 : now_ms + std::uint64_t{seconds} * 1'000;
    std::string_view outcome = "added";
    if (known != nullptr) {
        const bool same = known->router == *index && known->expires_at_ms == end_ms;
        outcome = same ? "unchanged" : "changed";
    }
    const auto set =
        router_.router_table->add_route(agent, *index, Origin::operator_set, end_ms, now_ms);
    if (!set.has_value()) {
        return tl::unexpected(error_of(set.error()));
    }
    publish();
    return Json{{"agent", agent.to_text()},
                {"router", router},
                {"seconds", seconds == 0 ? Json(nullptr) : Json(seconds)},
                {"outcome", outcome}};
}

Outcome Operations::remove_route(const AgentId& agent) {
    const routing::RouteRecord* known = router_.rib.find_route(agent);
    if (known == nullptr) {
        return refuse(code::not_found, "no route for " + agent.to_text());
    }
    if (known->origin == Origin::configured) {
        return refuse(code::conflict,
                      "the route of " + agent.to_text() + " is defined in the configuration file");
    }
    const auto removed = router_.rib.remove_route(agent);
    if (!removed.has_value()) {
        return tl::unexpected(error_of(removed.error()));
    }
    publish();
    return Json{{"agent", agent.to_text()}, {"outcome", "removed"}};
}

Outcome Operations::hand_over() {
    log_notice("a new process takes over: stopping at once");
    router_.hands_over = true;
    return Json{{"pid", getpid()}};
}

Reply Operations::reload(std::uint64_t wait_ms) {
    const std::string path = router_.config.path;
    return {.ongoing = std::make_unique<ReloadAnswer>(
                reload_.begin(path), path, wait_ms, [this] { return router_.now_ms(); })};
}

Reload::Steps Operations::reload_steps() {
    return {
        .policies = [this] { return router_.policies.running(); },
        .refusal = [this](const Config& next) -> std::optional<OperationError> {
            ConfigDifference difference = compare_configs(router_.config, next);
            if (!difference.refused.empty()) {
                return OperationError{std::string(code::refused),
                                      "these changes need a restart; nothing was changed",
                                      std::move(difference.refused)};
            }
            if (auto lack = lack_of_room(router_, next); lack.has_value()) {
                return OperationError{std::string(code::full), std::move(*lack), {}};
            }
            return std::nullopt;
        },
        .apply = [this](const Config& next,
                        const BuiltPolicies& policies) { return replace_config(next, policies); }};
}

Outcome Operations::replace_config(const Config& next, const BuiltPolicies& policies) {
    const Config before = router_.config;
    std::vector<std::string> changes = compare_configs(before, next).changes;
    if (const auto applied = apply(next); !applied.has_value()) {
        if (const auto undone = apply(before); !undone.has_value()) {
            log_error("reload: cannot return to the running configuration: " + undone.error());
        }
        publish();
        return refuse(code::full, applied.error() + "; nothing was changed");
    }
    std::ranges::move(changed_rule_files(router_.policies.running(), policies, next),
                      std::back_inserter(changes));
    router_.authenticator->follow_config();
    router_.policies.replace(policies);
    publish();
    return Json{{"path", next.path}, {"changes", std::move(changes)}, {"result", "applied"}};
}

tl::expected<void, std::string> Operations::apply(const Config& next) {
    const std::uint64_t now_ms = router_.now_ms();
    const Config before = std::exchange(router_.config, next);
    set_log_level(log_level_.value_or(next.system.log_level));
    router_.rib.set_limits(rib_limits(next));
    router_.capabilities->set_options(next.capabilities);
    router_.patterns->set_options(next.capabilities);
    router_.neighbours->set_limits(next.neighbours);
    router_.route_waits.set_limits(hold_limits(next.neighbours));
    router_.registrar->set_options(registrar_options(next));
    router_.share_queues();
    for (const auto& worker : router_.workers) {
        worker->set_ttls(
            next.lookup.local_ttl_ms, next.lookup.remote_ttl_ms, next.lookup.negative_ttl_ms);
    }
    for (std::size_t i = 0; i < router_.ports.size(); ++i) {
        if (before.ports[i] != next.ports[i]) {
            router_.ports[i].device->set_groups(multicast_groups(next.ports[i]));
            router_.neighbours->set_port(
                static_cast<std::uint16_t>(i),
                neighbour_port(
                    next.ports[i], router_.ports[i].device->mac(), router_.ports[i].device->mtu()),
                now_ms);
        }
    }
    router_.shared_addresses.set_config(next.ports);
    if (router_.cluster != nullptr && before.cluster != next.cluster) {
        router_.cluster->set_config(next.cluster);
    }
    router_.forwarding_stale = true;
    return router_.router_table->apply(next, now_ms);
}

}  // namespace posthaste::controlplane
