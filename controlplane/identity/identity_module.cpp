// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/identity/identity_module.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <map>

#include "controlplane/command/parameters.h"
#include "controlplane/config/endpoint_text.h"
#include "controlplane/config/tenant_rules.h"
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
        parts.io.counters()[port].originate_failed + parts.ports[port].device_stats().rx_missed;
    for (const auto& worker : parts.workers) {
        const dataplane::PortCounters& counters = worker->counters().port[port];
        lost += counters.drops[kPuntFull].read() +
                (parts.ports[port].up ? counters.tx_discarded.read() : 0);
    }
    return lost;
}

Json places_of_tenant(routing::Rib& rib, const std::string& name) {
    const routing::TenantSlot slot = rib.tenant_slots().slot_of(routing::tenant_number(name));
    return {{"names", rib.tenant_shares(routing::Shared::names).taken_by(slot)},
            {"patterns", rib.tenant_shares(routing::Shared::patterns).taken_by(slot)},
            {"providers", rib.tenant_shares(routing::Shared::providers).taken_by(slot)}};
}

Json fingerprint_json(const routing::Fingerprint& key) {
    std::string digits = routing::AgentId{key.bytes}.to_text();
    std::erase(digits, '-');
    return key.is_none() ? Json() : Json(digits);
}

std::unexpected<OperationError> no_holder(const routing::AgentId& agent) {
    return refuse(code::not_found, "no agent holds the id " + agent.to_text());
}

// Full tables and conflicts have warnings of their own, and the other causes of `info` pass.
LogLevel level_of(routing::RefusalCause cause) {
    using routing::RefusalCause;
    switch (cause) {
        case RefusalCause::id_in_use:
        case RefusalCause::not_registered:
        case RefusalCause::superseded:
        case RefusalCause::rate_limited:
        case RefusalCause::overloaded:
        case RefusalCause::draining:
            return LogLevel::info;
        default:
            return LogLevel::warning;
    }
}

constexpr std::array kRefusalOptions{
    kLimit, Parameter{"agent", ValueKind::agent, Need::optional, "Only refusals of this agent."}};

constexpr std::array kIdentityCommands{
    Command{"agent owner",
            Access::monitor,
            kAgentOnly,
            {},
            "Show the current holder of an agent id, its key and its last conflict.",
            call<IdentityModule>([](IdentityModule& module, const Arguments& a) {
                return module.show_owner(a.agent("agent"));
            })},
    Command{"agent release",
            Access::change,
            kAgentOnly,
            {},
            "Release an id so that a different agent can register it within 10 minutes.",
            call<IdentityModule>([](IdentityModule& module, const Arguments& a) {
                return module.release_id(a.agent("agent"));
            })},
    Command{"show refusals",
            Access::monitor,
            {},
            kRefusalOptions,
            "Count refused agents by cause, and list the latest ones.",
            call<IdentityModule>([](IdentityModule& module, const Arguments& a) {
                return module.show_refusals(
                    {a.number("limit", kPageDefault),
                     a.has("agent") ? std::optional(a.agent("agent")) : std::nullopt});
            })},
    Command{"tenant",
            Access::monitor,
            {},
            {},
            "Show the tenants, and how many agents use each secret or none.",
            call<&IdentityModule::show_tenants>()},
};

constexpr MetricSource kOfIdentity{"/identity"};
constexpr MetricSource kByTenant{"/tenants", "tenant", "tenant"};
constexpr MetricSource kByEdgePort{"/port_tokens", "port", "port"};

// clang-format off
constexpr Metric kIdentityMetrics[] = {
    {"id_conflicts", kCounter, kOfIdentity, "conflicts",
     "Registrations refused because another agent holds the id."},
    {"id_contests", kGauge, kOfIdentity, "contests",
     "Agents waiting for an id while its current holder is probed."},
    {"cookies", kCounter, kOfIdentity, "cookies", "Cookies issued."},
    {"signatures", kCounter, kOfIdentity, "signatures",
     "Signature verifications, successful or failed."},
    {"waiting_signatures", kGauge, kOfIdentity, "waiting_signatures",
     "Requests queued for signature verification or key exchange; at most 1,024."},
    {"ended_session_keys", kCounter, kOfIdentity, "ended_session_keys",
     "Agents that had to register again because the rules changed."},
    {"revoked_agents", kCounter, kOfIdentity, "revoked_agents",
     "Agents removed because they are no longer authorized."},
    {"tenant_agents", kGauge, kByTenant, "agents", "Agents of a tenant at this router."},
    {"tenant_places", kGauge, kByTenant, "places",
     "Names, patterns and providers counted against a tenant's quota.", "table"},
    {"secret_agents", kGauge, kByTenant, "secrets",
     "Agents that last registered with a secret, by the secret's id.", "secret"},
    {"stale_secret_agents", kGauge, kByTenant, "stale_secret",
     "Agents of a tenant whose secret is no longer in its file."},
    {"agents_without_token", kGauge, kByEdgePort, "without_token",
     "Agents that last registered without a valid token."},
    {"refusals", kCounter, kOfIdentity, "refusals",
     "Registrations and deregistrations refused; see show refusals.", "cause"},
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
      key_work_(parts.spare_threads),
      authenticator_(parts.tables.rib(), parts.config, ownership_),
      review_(parts.tables.rib(), authenticator_) {
    authenticator_.pass_work_to(key_work_);
    parts.neighbours.on_answer([this](std::uint16_t port, const routing::IpAddress& ip) {
        ownership_.note_host(port, ip);
    });
}

// Other rules make agents with a key register again, so modules whose configure() can fail come
// before this one.
std::expected<void, std::string> IdentityModule::configure(const Config& config,
                                                           std::uint64_t /*now_ms*/) {
    key_work_.share(share_limits(config, 0));
    if (authenticator_.follow_config()) {
        review_.begin();
    }
    return {};
}

bool IdentityModule::poll(Phase phase, std::uint64_t now_ms) {
    if (phase == Phase::admit) {
        return serve_checked(now_ms);
    }
    if (phase == Phase::timers) {
        key_work_.submit();
        return loaded_.has_value() && review_.turn(now_ms);
    }
    // Restored agents have registered under the rules of an earlier run.
    if (phase == Phase::upkeep && loaded_ != parts_.store.loaded()) {
        loaded_ = parts_.store.loaded();
        review_.begin();
        return true;
    }
    if (phase == Phase::every_second) {
        tell_removals();
    }
    if (phase == Phase::answer) {
        serve_contests(now_ms);
        tell_refusals();
        send_reminders();
        for (const routing::AgentId& agent : authenticator_.take_changed_proofs()) {
            parts_.store.save_unawaited(agent);
        }
    }
    return false;
}

// True: more may be ready.
bool IdentityModule::serve_checked(std::uint64_t now_ms) {
    constexpr unsigned kPerCycle = 64;
    for (unsigned left = kPerCycle; left > 0; --left) {
        auto request = key_work_.take();
        if (!request) {
            return false;
        }
        decided_(*request, now_ms);
    }
    return true;
}

void IdentityModule::report(Json& snapshot) {
    snapshot["identity"] = {
        {"conflicts", ownership_.conflicts()},
        {"contests", ownership_.contests()},
        {"cookies", authenticator_.counters().cookies},
        {"signatures", authenticator_.counters().signatures},
        {"waiting_signatures", key_work_.waiting()},
        {"ended_session_keys", review_.ended()},
        {"revoked_agents", review_.removed()},
        {"refusals",
         counts_by_name(routing::kRefusalCauseNames, authenticator_.refusals().counts())}};
    Json shown = *show_tenants();
    std::map<std::string, Json> secrets;  // by tenant
    for (const Json& secret : shown["secrets"]) {
        secrets[secret["tenant"].get<std::string>()][secret["id"].get<std::string>()] =
            secret["agents"];
    }
    for (Json& tenant : shown["tenants"]) {
        tenant["secrets"] = std::move(secrets[tenant["tenant"].get<std::string>()]);
        tenant["places"] =
            places_of_tenant(parts_.tables.rib(), tenant["tenant"].get<std::string>());
    }
    snapshot["tenants"] = std::move(shown["tenants"]);
    snapshot["port_tokens"] = std::move(shown["ports"]);
}

// The log sums up the lines of one cause.
void IdentityModule::tell_refusals() {
    for (const RefusedRequest& refused : authenticator_.refusals().take_new()) {
        const std::string summary = refusal_summary(refused, parts_.config);
        const LogLevel level = level_of(refused.cause);
        // A refused change leaves the registration as it is, but not so a secret that is missing.
        const bool is_stranger = refused.cause == routing::RefusalCause::untrusted_client;
        if (is_stranger && refused.was_registered) {
            review_.expel(refused.agent);
        }
        const bool loses = refused.was_registered &&
                           (is_stranger || refused.cause == routing::RefusalCause::removed_secret ||
                            refused.cause == routing::RefusalCause::no_token);
        log_at(level,
               "refused " + std::string(name_of(refused.cause)),
               "agent " + refused.agent.to_text() + " refused " + summary +
                   (level == LogLevel::warning ? ": " + refused.text : "; see show refusals") +
                   (loses ? "; it loses its registration" : ""));
        parts_.events.note({.kind = NotedKind::agent_refused,
                            .at_ms = parts_.clock.wall_ms(),
                            .agent = refused.agent,
                            .name = parts_.config.ports[refused.from.port].name,
                            .detail = summary + ": " + refused.text});
    }
}

void IdentityModule::serve_contests(std::uint64_t now_ms) {
    OwnershipOutput output = ownership_.turn(now_ms);
    for (const OwnershipOutput::Probe& probe : output.probes) {
        send_probe(probe);
    }
    for (OwnershipOutput::Request& request : output.decided) {
        KeyWork::Request again{request.port, std::move(request.frame)};
        decided_(again, now_ms);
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

void IdentityModule::tell_removals() {
    const std::uint64_t count =
        review_.removed() - std::exchange(removals_told_, review_.removed());
    if (count > 0) {
        log_warning(std::to_string(count) +
                    " agents removed: the rules of their tenant or port no longer admit them; see "
                    "show refusals");
    }
}

// Clients answer this error with a heartbeat. Each then sends two registers, so a cycle reminds no
// more than it can serve.
void IdentityModule::send_reminders() {
    constexpr std::size_t kPerCycle = 32;
    auto& reminders = review_.reminders();
    for (std::size_t left = kPerCycle;
         left > 0 && !reminders.empty() && parts_.io.room_to_originate() > 1;
         --left) {
        send_notice(reminders.front().agent,
                    reminders.front().at,
                    routing::ErrorCode::unauthorised,
                    "the rules have changed: register again");
        reminders.pop_front();
    }
}

void IdentityModule::send_probe(const OwnershipOutput::Probe& probe) {
    const routing::Endpoint& holder = probe.holder;
    parts_.neighbours.neighbours().ask_host(holder.port, holder.ip, &holder.mac);
    if (!probe.text.empty()) {
        send_notice(probe.agent, holder, routing::ErrorCode::conflict, probe.text);
    }
}

// The frame has the source address of a message. A connected socket would refuse any other one.
void IdentityModule::send_notice(const routing::AgentId& agent,
                                 const routing::Endpoint& at,
                                 routing::ErrorCode code,
                                 std::string_view text) {
    const dataplane::PortView& port = parts_.publisher.state().ports[at.port];
    if (const auto hop = dataplane::hop_to_agent(port, at); hop && port.up) {
        parts_.io.originate(at.port, routing::write_notice(*hop, agent, code, text));
    }
}

Outcome IdentityModule::show_tenants() {
    return describe_tenants(authenticator_.tenants(), parts_.config, parts_.tables.rib());
}

Outcome IdentityModule::show_refusals(const RefusalQuery& query) {
    return describe_refusals(
        authenticator_.refusals(), parts_.config, query, parts_.clock.now_ms());
}

Outcome IdentityModule::show_owner(const routing::AgentId& agent) {
    const IdHolders holders = ownership_.holders_of(agent);
    Json rows = Json::array();
    if (holders.here != nullptr) {
        const routing::Registration& held = holders.here->registration;
        const Tenants::Tenant* const tenant =
            authenticator_.tenants().of_number(held.credentials.tenant);
        rows.push_back({{"router", cluster_node(parts_.config)},
                        {"router_down", false},
                        {"key", fingerprint_json(held.credentials.owner)},
                        {"tenant", tenant == nullptr ? Json() : Json(tenant->config.name)},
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
        return refuse(code::conflict, "the id is derived from a key, and can have no other owner");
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
