// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/identity/identity_module.h"

#include <algorithm>
#include <array>
#include <cstddef>

#include "controlplane/command/parameters.h"
#include "controlplane/config/endpoint_text.h"
#include "controlplane/core/module_interface.h"
#include "controlplane/process/log.h"
#include "dataplane/stages/rewrite.h"
#include "routing/frame/own_frame.h"

namespace posthaste::controlplane {

namespace {

// Frames that the router itself has lost on a port, among them perhaps a probe or its answer.
std::uint64_t own_losses(const IdentityModule::Parts& parts, std::uint16_t port) {
    constexpr auto kPuntFull = static_cast<std::size_t>(routing::Drop::punt_full);
    std::uint64_t lost =
        parts.io.counters()[port].originate_failed + parts.ports[port].device->stats().rx_missed;
    for (const auto& worker : parts.workers) {
        const dataplane::PortCounters& counters = worker->counters().port[port];
        lost += counters.drops[kPuntFull].read() +
                (parts.ports[port].up ? counters.tx_discarded.read() : 0);
    }
    return lost;
}

Json fingerprint_json(const routing::Fingerprint& key) {
    std::string digits = routing::AgentId{key.bytes}.to_text();
    std::erase(digits, '-');
    return key.is_none() ? Json() : Json(digits);
}

tl::unexpected<OperationError> no_holder(const routing::AgentId& agent) {
    return refuse(code::not_found, "no agent holds the id " + agent.to_text());
}

constexpr std::array kIdentityCommands{
    Command{"agent owner",
            Access::monitor,
            kAgentOnly,
            {},
            "Show who holds an id, with which key, and its last conflict.",
            call<IdentityModule>([](IdentityModule& module, const Arguments& a) {
                return module.show_owner(a.agent("agent"));
            })},
    Command{"agent release",
            Access::change,
            kAgentOnly,
            {},
            "Give an id to the next other agent that registers it within ten minutes.",
            call<IdentityModule>([](IdentityModule& module, const Arguments& a) {
                return module.release_id(a.agent("agent"));
            })},
    Command{"tenant",
            Access::monitor,
            {},
            {},
            "Show the tenants, their agents, and which of their secrets are in use.",
            call<&IdentityModule::show_tenants>()},
};

constexpr MetricSource kOfIdentity{"/identity"};
constexpr MetricSource kByTenant{"/tenants", "tenant", "tenant"};

// clang-format off
constexpr Metric kIdentityMetrics[] = {
    {"id_conflicts", kCounter, kOfIdentity, "conflicts",
     "Registrations refused because another agent holds the id."},
    {"id_contests", kGauge, kOfIdentity, "contests",
     "Agents that want an id whose holder is being asked."},
    {"cookies", kCounter, kOfIdentity, "cookies", "Cookies given out."},
    {"signatures", kCounter, kOfIdentity, "signatures", "Signatures verified, right or wrong."},
    {"tenant_agents", kGauge, kByTenant, "agents", "Agents of a tenant at this router."},
};
// clang-format on

constexpr MetricGroup kIdentityMetricGroups[] = {{100, kIdentityMetrics}};

}  // namespace

const ModuleInterface IdentityModule::kInterface{.commands = kIdentityCommands,
                                                 .metrics = kIdentityMetricGroups};

IdentityModule::IdentityModule(const Parts& parts)
    : parts_(parts),
      ownership_(parts.tables.rib(),
                 parts.config,
                 {parts.tables.last_heard(),
                  [this](std::uint16_t port) { return own_losses(parts_, port); }}),
      authenticator_(parts.tables.rib(), parts.config, ownership_) {
    parts.neighbours.on_answer([this](std::uint16_t port, const routing::IpAddress& ip) {
        ownership_.note_host(port, ip);
    });
}

// Other rules make agents with a key register again, so modules whose configure() can fail come
// before this one.
tl::expected<void, std::string> IdentityModule::configure(const Config& /*config*/,
                                                          std::uint64_t /*now_ms*/) {
    authenticator_.follow_config();
    return {};
}

bool IdentityModule::poll(Phase phase, std::uint64_t now_ms) {
    if (phase == Phase::answer) {
        serve_contests(now_ms);
    }
    return false;
}

void IdentityModule::contribute(dataplane::ForwardingState& state) const {
    state.rules_version = authenticator_.rules_version();
}

void IdentityModule::report(Json& snapshot) {
    snapshot["identity"] = {{"conflicts", ownership_.conflicts()},
                            {"contests", ownership_.contests()},
                            {"cookies", authenticator_.counters().cookies},
                            {"signatures", authenticator_.counters().signatures}};
    snapshot["tenants"] = show_tenants()->at("tenants");
}

void IdentityModule::serve_contests(std::uint64_t now_ms) {
    OwnershipOutput output = ownership_.turn(now_ms);
    for (const OwnershipOutput::Probe& probe : output.probes) {
        send_probe(probe);
    }
    for (OwnershipOutput::Request& request : output.decided) {
        decided_(request, now_ms);
    }
    for (const IdConflict& conflict : output.conflicts) {
        log_at(LogLevel::warning,
               "id conflict",
               "agent " + conflict.agent.to_text() + ": " + conflict.text +
                   ", which was refused; give a copied agent its own id, or use agent release" +
                   (conflict.keyless ? kKeylessMovesHint : ""));
        parts_.events.note({.kind = NotedKind::id_conflict,
                            .at_ms = parts_.clock.wall_ms(),
                            .agent = conflict.agent,
                            .detail = conflict.text});
    }
}

// The frame has the source address of a message. A connected socket would refuse any other one.
void IdentityModule::send_probe(const OwnershipOutput::Probe& probe) {
    const routing::Endpoint& holder = probe.holder;
    const dataplane::PortView& port = parts_.publisher.state().ports[holder.port];
    parts_.neighbours.neighbours().ask_host(holder.port, holder.ip, holder.mac);
    if (const auto hop = dataplane::hop_to_agent(port, holder);
        hop && port.up && !probe.text.empty()) {
        parts_.io.originate(
            holder.port,
            routing::write_notice(*hop, probe.agent, routing::ErrorCode::conflict, probe.text));
    }
}

Outcome IdentityModule::show_tenants() {
    Json tenants = Json::array();
    Json secrets = Json::array();
    for (const Tenants::Tenant& tenant : authenticator_.tenants().all()) {
        const TenantConfig& config = parts_.config.tenants[tenants.size()];
        tenants.push_back(
            {{"tenant", config.name},
             {"agents", parts_.tables.rib().agents_of_tenant(tenant.number)},
             {"agents_max", config.agents_max == 0 ? Json() : Json(config.agents_max)},
             {"refused", tenant.refused},
             {"ports", config.ports},
             {"ids", config.ids},
             {"capabilities", config.capabilities}});
        for (std::size_t i = 0; i < tenant.secrets.size(); ++i) {
            secrets.push_back({{"tenant", config.name},
                               {"secret", i + 1},
                               {"id", hex_text(tenant.secrets[i].id)},
                               {"tokens", tenant.secrets[i].tokens}});
        }
    }
    return Json{{"tenants", std::move(tenants)}, {"secrets", std::move(secrets)}};
}

Outcome IdentityModule::show_owner(const routing::AgentId& agent) {
    const IdHolders holders = ownership_.holders_of(agent);
    Json rows = Json::array();
    if (holders.here != nullptr) {
        const routing::Registration& held = holders.here->registration;
        const auto& tenants = authenticator_.tenants().all();
        const auto tenant =
            std::ranges::find(tenants, held.credentials.tenant, &Tenants::Tenant::number);
        rows.push_back({{"router", cluster_node(parts_.config)},
                        {"router_down", false},
                        {"key", fingerprint_json(held.credentials.owner)},
                        {"tenant", tenant == tenants.end() ? Json() : Json(tenant->config.name)},
                        {"port", parts_.config.ports[held.endpoint.port].name},
                        {"endpoint", socket_text(held.endpoint)}});
    }
    for (const RemoteHolder& holder : holders.elsewhere) {
        rows.push_back({{"router", ownership_.router_name(holder)},
                        {"router_down", holder.down_since_ms.has_value()},
                        {"key", fingerprint_json(holder.owner)},
                        {"tenant", nullptr},
                        {"port", nullptr},
                        {"endpoint", nullptr}});
    }
    if (rows.empty()) {
        return no_holder(agent);
    }
    const IdConflict* const conflict = ownership_.last_conflict(agent);
    return Json{{"agent", agent.to_text()},
                {"key_id", routing::is_key_id(agent)},
                {"released", ownership_.is_released(holders, agent)},
                {"conflict", conflict == nullptr ? Json() : Json(conflict->text)},
                {"conflict_ago_ms",
                 conflict == nullptr ? Json() : Json(parts_.clock.now_ms() - conflict->at_ms)},
                {"holders", std::move(rows)}};
}

Outcome IdentityModule::release_id(const routing::AgentId& agent) {
    const IdHolders holders = ownership_.holders_of(agent);
    if (routing::is_key_id(agent)) {
        return refuse(code::conflict, "the id follows from a key, and can have no other owner");
    }
    if (holders.here == nullptr && holders.elsewhere.empty()) {
        return no_holder(agent);
    }
    if (holders.here != nullptr &&
        holders.here->registration.origin != routing::Origin::registered) {
        return refuse(code::conflict,
                      "the agent is static; use agent remove, or change the configuration file");
    }
    if (holders.here == nullptr && !holders.elsewhere.front().down_since_ms) {
        return refuse(code::conflict,
                      "release the id at router " +
                          ownership_.router_name(holders.elsewhere.front()) + ", which holds it");
    }
    ownership_.release(agent, parts_.clock.now_ms());
    return Json{
        {"agent", agent.to_text()}, {"for_ms", Ownership::kReleaseMs}, {"outcome", "released"}};
}

}  // namespace posthaste::controlplane
