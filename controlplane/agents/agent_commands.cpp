// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/agents/agent_commands.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstddef>
#include <memory>
#include <span>
#include <string_view>
#include <utility>

#include "controlplane/agents/port_removal.h"
#include "controlplane/command/parameters.h"
#include "controlplane/command/rib_error.h"
#include "controlplane/command/table_page.h"
#include "controlplane/config/endpoint_text.h"
#include "controlplane/config/ip_routes.h"
#include "controlplane/config/port_addresses.h"
#include "controlplane/config/tenant_rules.h"
#include "controlplane/core/module_interface.h"
#include "controlplane/identity/identity_report.h"
#include "controlplane/workers/source_numbers.h"
#include "dataplane/stages/route_use.h"

namespace posthaste::controlplane {

namespace {

using routing::AgentId;
using routing::Origin;

template <typename Enum>
std::string_view name_in(std::span<const std::string_view> names, Enum value) {
    return names[static_cast<std::size_t>(value)];
}

Json text_or_null(const std::string& text) {
    return text.empty() ? Json(nullptr) : Json(text);
}

// The reason why the port cannot reach an agent at that address; nullopt: it can.
std::optional<std::string> unreachable(const PortConfig& port, const AgentAddition& addition) {
    const routing::IpAddress& address = addition.address;
    if (port.is_socket()) {
        if (addition.mac.has_value()) {
            return "port " + port.name + " is a socket and has no MAC addresses; leave out --mac";
        }
        return has_route_to(port, address)
                   ? std::nullopt
                   : std::optional("port " + port.name + " (" + prefixes_text(port) +
                                   ") cannot send to " + address.to_text());
    }
    if (!address.is_unicast_host() || is_own(port, address)) {
        return address.to_text() + " is not the address of another host";
    }
    if (!has_family(port, address.family)) {
        return "port " + port.name + " has no address of this family: " + prefixes_text(port);
    }
    if (!is_on_link(port, address) && !addition.mac.has_value() && !has_route_to(port, address)) {
        return address.to_text() + " is outside the prefixes of port " + port.name + " (" +
               prefixes_text(port) + "), which has no gateway; set --mac, or use another port";
    }
    return std::nullopt;
}

Reply begin_agent_add(AgentCommands& agents, const Arguments& arguments) {
    const EndpointText endpoint =
        host_endpoint_from_text(arguments.text("address")).value_or(EndpointText{});
    return agents.add_agent({
        .agent = arguments.agent("agent"),
        .port = arguments.text("port"),
        .address = endpoint.address,
        .udp_port = endpoint.port,
        .mac = routing::Mac::from_text(arguments.text("mac")),
        .name = arguments.text("name"),
        .capabilities = arguments.texts("capability"),
    });
}

Reply begin_agent_remove(AgentCommands& agents, const Arguments& arguments) {
    if (arguments.has("agent") == arguments.has("port")) {
        return {refuse(code::usage, "'agent remove' needs AGENT or --port PORT, and not both")};
    }
    return arguments.has("agent")
               ? agents.remove_agent(arguments.agent("agent"))
               : agents.remove_agents(arguments.text("port"), arguments.caller.answer_within_ms());
}

// A search reads the name of every agent, so it examines fewer buckets in one call.
constexpr std::size_t kBucketsPerSearch = 4'096;

Reply begin_show_agents(AgentCommands& agents, const Arguments& arguments) {
    return page_in_slices(
        page_of(arguments),
        "agents",
        [&agents, secret = arguments.text("secret"), name = arguments.text("name")](
            const Page& part) { return agents.show_agents(part, secret, name); },
        arguments.text("name").empty() ? kBucketsPerPage : kBucketsPerSearch);
}

// Ignores the case of ASCII letters.
bool name_contains(std::string_view name, std::string_view part) {
    const auto lower = [](char c) { return c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : +c; };
    return std::ranges::contains_subrange(name, part, {}, lower, lower);
}

constexpr std::array kAgentOrPort{
    Parameter{"agent", ValueKind::agent, Need::optional, "UUID of the agent."},
};

constexpr std::array kRemovalOptions{
    Parameter{"port", ValueKind::port, Need::optional, "Remove all agents of this port."},
};

constexpr std::array kAdditionOptions{
    Parameter{"port", ValueKind::port, Need::required, "Port that the agent is attached to."},
    Parameter{"address", ValueKind::endpoint, Need::required, "IP address and optional UDP port."},
    Parameter{
        "mac", ValueKind::mac, Need::optional, "MAC address. Default: resolved by ARP or ND."},
    Parameter{"name", ValueKind::name, Need::optional, "Display name of the agent."},
    Parameter{"capability", ValueKind::capability, Need::repeated, "A capability; repeatable."},
};

constexpr std::array kAgentListOptions{
    kLimit,
    kAfter,
    kOfPort,
    Parameter{
        "secret",
        ValueKind::name,
        Need::optional,
        "Only agents that use the secret with this id; none selects agents without a valid token."},
    Parameter{"name", ValueKind::name, Need::optional, "Only agents with this text in their name."},
};

constexpr std::array kAgentCommands{
    Command{"agent add",
            Access::change,
            kAgentOnly,
            kAdditionOptions,
            "Attach an agent without a registration.",
            call<AgentCommands>([](AgentCommands& agents, const Arguments& a) {
                return begin_agent_add(agents, a);
            })},
    Command{"agent drain",
            Access::change,
            kAgentOnly,
            {},
            "Drain an agent: it still receives frames, but no new conversations.",
            call<AgentCommands>([](AgentCommands& agents, const Arguments& a) {
                return agents.set_state(a.agent("agent"), routing::AgentState::draining);
            })},
    Command{"agent remove",
            Access::change,
            kAgentOrPort,
            kRemovalOptions,
            "Remove a registered or manually added agent, or all such agents on a port.",
            call<AgentCommands>([](AgentCommands& agents, const Arguments& a) {
                return begin_agent_remove(agents, a);
            })},
    Command{"agent undrain",
            Access::change,
            kAgentOnly,
            {},
            "Set a draining or stopped agent to running.",
            call<AgentCommands>([](AgentCommands& agents, const Arguments& a) {
                return agents.set_state(a.agent("agent"), routing::AgentState::running);
            })},
    Command{"show agent",
            Access::monitor,
            kAgentOnly,
            {},
            "Show the details of an agent.",
            call<AgentCommands>([](AgentCommands& agents, const Arguments& a) {
                return agents.show_agent(a.agent("agent"));
            })},
    Command{"show agents",
            Access::monitor,
            {},
            kAgentListOptions,
            "List the agents attached to this router.",
            call<AgentCommands>([](AgentCommands& agents, const Arguments& a) {
                return begin_show_agents(agents, a);
            })},
};

}  // namespace

const ModuleInterface AgentCommands::kInterface{.commands = kAgentCommands};

std::string AgentCommands::mac_of(const routing::Endpoint& endpoint) const {
    if (endpoint.adjacency == routing::kNoAdjacency) {
        return endpoint.mac.to_text();
    }
    const dataplane::Adjacency& adjacency = parts_.neighbours.adjacencies()[endpoint.adjacency];
    return adjacency.resolved ? adjacency.mac.to_text() : std::string();
}

Json AgentCommands::agent_row(const routing::AgentRecord& record) const {
    const routing::Registration& agent = record.registration;
    const std::uint64_t now_ms = parts_.clock.now_ms();
    Json expires = nullptr;
    if (agent.origin == routing::Origin::registered) {
        // Lcores renew the lease in the Fib. The Rib reads it only when the deadline has come.
        const routing::FibEntry* entry = parts_.fib.find(agent.agent);
        const std::uint32_t heard = entry == nullptr ? 0 : parts_.fib.last_heard_ms(*entry);
        const std::uint32_t silent = static_cast<std::uint32_t>(now_ms) - heard;
        expires = silent < agent.lease_ms ? agent.lease_ms - silent : 0;
    }
    return {{"agent", agent.agent.to_text()},
            {"name", text_or_null(agent.name)},
            {"state", name_in(routing::kAgentStateNames, agent.state)},
            {"origin", name_in(routing::kOriginNames, agent.origin)},
            {"port", parts_.config.ports[agent.endpoint.port].name},
            {"address", agent.endpoint.ip.to_text()},
            {"udp_port", agent.endpoint.udp_port},
            {"unreachable", record.unreachable},
            {"mac", text_or_null(mac_of(agent.endpoint))},
            {"expires_in_ms", expires},
            {"moves", record.moves},
            {"secret", describe_secret(agent.credentials)}};
}

Outcome AgentCommands::show_agents(const Page& page,
                                   const std::string& secret,
                                   const std::string& name) {
    std::uint64_t id = 0;  // of the secret
    const char* const end = secret.data() + secret.size();
    if (!secret.empty() && secret != "none" &&
        (secret.size() != 2 * sizeof id ||
         std::from_chars(secret.data(), end, id, 16).ptr != end)) {
        return refuse(code::usage, "--secret needs an id that 'tenant' shows, or none");
    }
    std::uint16_t only = kNoPort;
    if (!page.port.empty()) {
        only = port_index(parts_.config, page.port);
        if (only == kNoPort) {
            return refuse(code::not_found, "no port " + page.port);
        }
    }
    const auto is_wanted = [&](const routing::Registration& agent) {
        const bool has_lease = agent.origin == Origin::registered;
        return (only == kNoPort || agent.endpoint.port == only) &&
               name_contains(agent.name, name) &&
               (secret == "none" ? routing::lacks_token(agent.credentials, has_lease)
                                 : secret.empty() || agent.credentials.secret == id);
    };
    const auto add_row = [&](const routing::AgentRecord& record, Json& rows) {
        if (is_wanted(record.registration)) {
            rows.push_back(agent_row(record));
            rows.back()["capability_count"] = record.offers.size();
        }
    };
    Outcome found = page_of(parts_.rib.agents(), page, "agents", add_row);
    if (found && only != kNoPort) {
        (*found)["total"] = parts_.rib.agents_on_port(only);
    }
    return found;
}

Outcome AgentCommands::show_agent(const AgentId& agent) {
    const routing::AgentRecord* record = parts_.rib.find_agent(agent);
    if (record == nullptr) {
        const routing::FibEntry* const entry = parts_.fib.find(agent);
        return refuse(code::not_found,
                      entry == nullptr || entry->kind != routing::RouteKind::remote
                          ? "no agent " + agent.to_text() + " on this router"
                          : "agent " + agent.to_text() + " is not on this router, but routed to " +
                                parts_.router_table.routers()[entry->router].config.name);
    }
    const std::uint64_t now_ms = parts_.clock.now_ms();
    Json row = agent_row(*record);
    const bool leased = record->registration.origin == routing::Origin::registered;
    const routing::FibEntry* entry = parts_.fib.find(agent);
    row["epoch"] = record->registration.epoch;
    row["multi"] = record->registration.multi;
    row["lease_ms"] = leased ? Json(record->registration.lease_ms) : Json(nullptr);
    row["last_heard_ms"] =
        leased && entry != nullptr
            ? Json(static_cast<std::uint32_t>(now_ms) - parts_.fib.last_heard_ms(*entry))
            : Json(nullptr);
    row["registered_ms"] = now_ms - record->registered_at_ms;
    constexpr std::array<const char*, 3> kStabilityNames = {"normal", "stable", "unstable"};
    row["stability"] = kStabilityNames[static_cast<std::size_t>(record->stability)];
    std::optional<routing::AccessLog::Use> use;
    if (entry != nullptr) {
        use = parts_.fib_maintenance.access().find(entry->agent_slot,
                                                   static_cast<std::uint32_t>(now_ms));
    }
    row["used_ms"] = use.has_value() ? Json(use->used_ms) : Json(nullptr);
    row["frames_estimated"] =
        use.has_value() ? std::uint64_t{use->uses} * dataplane::kUseSampling : std::uint64_t{0};
    row["capabilities"] = Json::array();
    row["patterns"] = Json::array();
    for (const routing::Offer& offer : parts_.rib.offers_of(record->offers)) {
        row[offer.kind == routing::OfferKind::name ? "capabilities" : "patterns"].push_back(
            routing::to_text(offer));
    }
    const routing::Load load =
        entry == nullptr ? routing::Load{} : parts_.fib.loads().get(entry->agent_slot);
    row["load_per_mille"] = load.per_mille;
    row["queue_depth"] = load.queue_depth;
    return row;
}

Reply AgentCommands::add_agent(const AgentAddition& addition) {
    const std::uint16_t port = port_index(parts_.config, addition.port);
    if (port == kNoPort) {
        return {refuse(code::not_found, "no port " + addition.port)};
    }
    if (parts_.config.ports[port].role != dataplane::Role::edge) {
        return {refuse(code::conflict, "port " + addition.port + " is not an edge port")};
    }
    if (auto why = unreachable(parts_.config.ports[port], addition); why.has_value()) {
        return {refuse(code::conflict, std::move(*why))};
    }
    const routing::AgentRecord* known = parts_.rib.find_agent(addition.agent);
    if (known != nullptr && known->registration.origin == Origin::configured) {
        return {
            refuse(code::conflict,
                   "agent " + addition.agent.to_text() + " is defined in the configuration file")};
    }
    if (auto why = parts_.store.not_storable(addition.agent); why.has_value()) {
        return {std::unexpected(std::move(*why))};
    }
    routing::Registration registration;
    registration.agent = addition.agent;
    registration.origin = Origin::operator_set;
    registration.endpoint.port = port;
    registration.endpoint.ip = addition.address;
    registration.endpoint.udp_port = addition.udp_port.value_or(parts_.config.dataplane.udp_port);
    registration.endpoint.source =
        source_for_static_agent(parts_.config.ports[port], addition.address.family);
    if (addition.mac.has_value()) {
        registration.endpoint.mac = *addition.mac;
    }
    registration.name = addition.name;
    registration.offers = routing::offers_from_texts(addition.capabilities);
    if (auto why = exclusive_refusal(
            exclusive_names_of(parts_.config.tenants, true), registration.offers, 0);
        !why.empty()) {
        return {refuse(code::conflict, std::move(why))};
    }
    const auto outcome =
        parts_.router_table.add_agent(std::move(registration), parts_.clock.now_ms());
    if (!outcome.has_value()) {
        return {std::unexpected(error_of(outcome.error()))};
    }
    parts_.publisher.publish(parts_.clock.now_ms());
    return parts_.store.answer_when_stored(
        addition.agent,
        {{"agent", addition.agent.to_text()},
         {"outcome", routing::kRegisterOutcomeNames[static_cast<std::size_t>(*outcome)]}});
}

Reply AgentCommands::remove_agent(const AgentId& agent) {
    const routing::AgentRecord* known = parts_.rib.find_agent(agent);
    if (known == nullptr) {
        return {refuse(code::not_found, "no agent " + agent.to_text() + " on this router")};
    }
    if (known->registration.origin == Origin::configured) {
        return {refuse(code::conflict,
                       "agent " + agent.to_text() + " is defined in the configuration file")};
    }
    if (auto why = parts_.store.not_storable(agent); why.has_value()) {
        return {std::unexpected(std::move(*why))};
    }
    const std::uint16_t port = known->registration.endpoint.port;
    const auto removed = parts_.router_table.remove_agent(agent, parts_.clock.now_ms());
    if (!removed.has_value()) {
        return {std::unexpected(error_of(removed.error()))};
    }
    parts_.patterns.supersede(agent, nullptr, PatternValidator::kAll);
    parts_.publisher.publish(parts_.clock.now_ms());
    return parts_.store.answer_when_stored(agent,
                                           {{"agent", agent.to_text()},
                                            {"port", parts_.config.ports[port].name},
                                            {"removed", 1},
                                            {"left", parts_.rib.agents_on_port(port)},
                                            {"outcome", "removed"}});
}

Reply AgentCommands::remove_agents(const std::string& port, std::uint64_t wait_ms) {
    if (!parts_.store.refusal().empty()) {
        return {
            refuse(code::refused, std::string(parts_.store.refusal()) + "; nothing was changed")};
    }
    return {.ongoing =
                std::make_unique<PortRemoval>(parts_, port_index(parts_.config, port), wait_ms)};
}

Reply AgentCommands::set_state(const AgentId& agent, routing::AgentState state) {
    if (auto why = parts_.store.not_storable(agent); why.has_value()) {
        return {std::unexpected(std::move(*why))};
    }
    const routing::AgentRecord* const held = parts_.rib.find_agent(agent);
    if (held != nullptr && held->drained && state == routing::AgentState::running) {
        parts_.outage_notices.notify(*held, parts_.clock.now_ms());  // publishers have skipped it
    }
    const auto changed = parts_.rib.set_state(agent, state);
    if (!changed.has_value()) {
        return {std::unexpected(error_of(changed.error()))};
    }
    parts_.publisher.publish(parts_.clock.now_ms());
    return parts_.store.answer_when_stored(
        agent,
        {{"agent", agent.to_text()},
         {"outcome", routing::kAgentStateNames[static_cast<std::size_t>(state)]}});
}

}  // namespace posthaste::controlplane
