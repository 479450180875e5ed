// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/policy/policy_module.h"

#include <algorithm>
#include <array>
#include <cstddef>

#include "controlplane/command/list_cursor.h"
#include "controlplane/command/parameters.h"
#include "controlplane/core/module_interface.h"
#include "routing/capability/capability_name.h"
#include "routing/policy/policy_set.h"

namespace posthaste::controlplane {

namespace {

using routing::Policy;
using routing::PolicyAction;
using routing::PolicyDirection;
using routing::PolicySet;

constexpr std::array<std::string_view, 4> kActionNames = {"count", "drop", "mirror", "redirect"};
constexpr std::array<std::string_view, 2> kDirectionNames = {"in", "out"};

std::string_view name_of(PolicyAction action) noexcept {
    return kActionNames[static_cast<std::size_t>(action)];
}

std::string_view name_of(PolicyDirection direction) noexcept {
    return kDirectionNames[static_cast<std::size_t>(direction)];
}

Json port_names_of(const Policy& policy, const Config& config) {
    Json names = Json::array();
    for (const std::uint16_t port : policy.ports) {
        names.push_back(config.ports[port].name);
    }
    return names;
}

// The mirror port or capability of the action; null: it has none.
Json target_of(const Policy& policy, const Config& config) {
    switch (policy.action) {
        case PolicyAction::mirror:
            return config.ports[policy.mirror_port].name;
        case PolicyAction::redirect:
            return policy.redirect_name;
        default:
            return nullptr;
    }
}

Json capability_of(const Policy& policy) {
    return policy.capability.has_value() ? Json(policy.capability_name) : Json(nullptr);
}

// The policy that decides, among those that match, for a message on this port and direction to
// this capability, or to an agent with its name; null: to an agent without a name.
Json decisive(const PolicySet& set,
              PolicyDirection direction,
              std::size_t port,
              const routing::AgentId* capability,
              routing::PolicyMask matched) {
    unsigned rank = 0;
    const Policy* const policy =
        set.decisive(matched & set.about(set.at(direction, port), capability), rank);
    return policy == nullptr ? Json(nullptr) : Json(policy->name);
}

// One row for each port, or for the requested port only.
Json decisions(const PolicySet* set,
               const std::vector<PortConfig>& ports,
               const PolicyTrial& trial,
               routing::PolicyMask matched) {
    const routing::AgentId id = routing::capability_id(trial.capability);
    const routing::AgentId* const capability = trial.capability.empty() ? nullptr : &id;
    Json rows = Json::array();
    for (std::size_t port = 0; port < ports.size(); ++port) {
        if (!trial.port.empty() && ports[port].name != trial.port) {
            continue;
        }
        const auto decides = [&](PolicyDirection direction) {
            return set == nullptr ? Json(nullptr)
                                  : decisive(*set, direction, port, capability, matched);
        };
        rows.push_back({{"port", ports[port].name},
                        {"in", decides(PolicyDirection::in)},
                        {"out", decides(PolicyDirection::out)}});
    }
    return rows;
}

constexpr std::array kPolicyOnly{
    Parameter{
        "policy", ValueKind::policy, Need::required, "A policy defined in the configuration file."},
};

constexpr std::array kPayloadOnly{
    Parameter{"payload", ValueKind::payload, Need::required, "Payload of a message."},
};

constexpr std::array kPolicyTestOptions{
    Parameter{"port", ValueKind::port, Need::optional, "Show only the decision for this port."},
    Parameter{
        "capability",
        ValueKind::capability,
        Need::optional,
        "Capability that the message is addressed to or carries in its header. Default: none."},
};

constexpr std::array kPolicyCommands{
    Command{"policy test",
            Access::read,
            kPayloadOnly,
            kPolicyTestOptions,
            "Show the rules that a payload matches, the deciding policies and the scan times.",
            call<PolicyModule>([](PolicyModule& module, const Arguments& a) {
                return module.test_policies({.payload = a.bytes("payload"),
                                             .port = a.text("port"),
                                             .capability = a.text("capability")});
            })},
    Command{"show policies",
            Access::monitor,
            {},
            {},
            "Show the content policies with match counts and compilation status.",
            call<&PolicyModule::show_policies>()},
    Command{"show policy",
            Access::monitor,
            kPolicyOnly,
            kPageOptions,
            "List the rules of a policy with their match counts.",
            call<PolicyModule>([](PolicyModule& module, const Arguments& a) {
                return module.show_policy(a.text("policy"), page_of(a));
            })},
};

constexpr MetricSource kByPolicy{"/policies", "policy", "policy"};
constexpr MetricSource kOfLongMessages{"/long_messages"};

// clang-format off
constexpr Metric kPolicyMetrics[] = {
    {"policy_matches", kCounter, kByPolicy, "matched", "Messages that matched a content policy."},
    {"policy_open_messages", kGauge, kOfLongMessages, "open",
     "Fragmented messages currently being scanned by policies."},
    {"policy_message_bytes", kGauge, kOfLongMessages, "bytes",
     "Memory in use for scanning fragmented messages."},
    {"policy_evicted_messages", kCounter, kOfLongMessages, "evicted",
     "Fragmented messages whose scan state was evicted early for lack of space."},
    {"policy_unexamined_fragments", kCounter, kOfLongMessages, "unexamined",
     "Fragments that count and mirror policies could not scan as part of their message."},
};
// clang-format on

constexpr MetricGroup kPolicyMetricGroups[] = {{80, kPolicyMetrics}};

}  // namespace

const ModuleInterface PolicyModule::kInterface{.commands = kPolicyCommands,
                                               .metrics = kPolicyMetricGroups};

bool PolicyModule::poll(Phase /*phase*/, std::uint64_t /*now_ms*/) {
    scan_timer_.collect();
    parts_.publisher.invalidate_if(policies_.turn());
    return false;
}

void PolicyModule::contribute(dataplane::ForwardingState& state) const {
    state.policies = policies_.current();
}

void PolicyModule::report(Json& snapshot) {
    snapshot["policies"] = show_policies()->at("policies");
    snapshot["long_messages"] = long_messages();
}

void PolicyModule::add_names(ValueKind kind, std::vector<std::string>& names) const {
    if (kind == ValueKind::policy && policies_.current() != nullptr) {
        for (const Policy& policy : policies_.current()->policies()) {
            names.push_back(policy.name);
        }
    }
}

void PolicyModule::replace(const BuiltPolicies& built) {
    policies_.replace(built);
    parts_.publisher.invalidate();
}

std::string_view PolicyModule::policies_state() const {
    if (compilation_().is_running) {
        return "compiling";
    }
    if (!compilation_().errors.empty()) {
        return "failed";
    }
    return policies_.current() == nullptr ? "none" : "ready";
}

Json PolicyModule::long_messages() const {
    const routing::LongMessageSums sums = policies_.long_messages();
    return {{"open", sums.open},
            {"open_max", sums.open_max},
            {"bytes", sums.bytes},
            {"bytes_max", sums.bytes_max},
            {"evicted", sums.evicted},
            {"unexamined", sums.unexamined}};
}

Outcome PolicyModule::show_policies() {
    const Policies& policies = policies_;
    const PolicySet* const set = policies.current().get();
    const std::vector<routing::PolicySums> sums = policies.sums();
    Json rows = Json::array();
    for (std::size_t rank = 0; rank < sums.size(); ++rank) {
        const Policy& policy = set->policies()[rank];
        rows.push_back({{"policy", policy.name},
                        {"action", name_of(policy.action)},
                        {"direction", name_of(policy.direction)},
                        {"priority", policy.priority},
                        {"ports", port_names_of(policy, parts_.config)},
                        {"capability", capability_of(policy)},
                        {"depth", policy.depth},
                        {"message_depth", policy.message_depth},
                        {"enforce", policy.enforce},
                        {"target", target_of(policy, parts_.config)},
                        {"rules", policy.rules.size()},
                        {"matched", sums[rank].matched},
                        {"acted", sums[rank].acted},
                        {"lost", sums[rank].lost}});
    }
    std::uint64_t mirrored = 0;
    std::uint64_t scans_failed = 0;
    for (const auto& worker : parts_.workers) {
        mirrored += worker->counters().mirrored.read();
        scans_failed += worker->counters().scans_failed.read();
    }
    const routing::PolicyWork work = policies.work();
    const bool any = set != nullptr;
    return Json{{"policies", rows},
                {"state", policies_state()},
                {"failure", lines_of(compilation_().errors)},
                {"rules", any ? set->rule_count() : 0},
                {"rules_max", routing::kPolicyRulesMax},
                {"databases", any ? set->databases() : 0},
                {"database_bytes", any ? set->database_bytes() : 0},
                {"database_max_bytes", parts_.config.policies.database_mb * kMegabyte},
                {"stream_database_bytes", any ? set->stream_database_bytes() : 0},
                {"long_messages", long_messages()},
                {"scratch_bytes", any ? set->scratch_bytes() : 0},
                {"compile_ms", any ? Json(policies.took_ms()) : Json(nullptr)},
                {"scanned_bytes", work.bytes},
                {"rules_reported", work.reports},
                {"mirrored", mirrored},
                {"scans_failed", scans_failed}};
}

Outcome PolicyModule::show_policy(const std::string& name, const Page& page) {
    const auto position = read_position(page.after);
    if (!position) {
        return std::unexpected(position.error());
    }
    const PolicySet* const set = policies_.current().get();
    if (set == nullptr) {
        return refuse(code::not_found, "no policy " + name);
    }
    const auto policy = std::ranges::find(set->policies(), name, &Policy::name);
    if (policy == set->policies().end()) {
        return refuse(code::not_found, "no policy " + name);
    }
    const std::size_t first =
        set->first_rule(static_cast<std::size_t>(policy - set->policies().begin()));
    const std::vector<std::uint64_t> hits = policies_.hits();
    Json rows = Json::array();
    std::size_t at = *position;
    for (; at < policy->rules.size() && rows.size() < page.limit; ++at) {
        rows.push_back({{"rule", policy->rules[at].expression.text},
                        {"where", policy->rules[at].where},
                        {"hits", hits[first + at]}});
    }
    return Json{{"rules", rows},
                {"policy", name},
                {"total", policy->rules.size()},
                {"next", next_of(at, policy->rules.size())}};
}

Reply PolicyModule::test_policies(const PolicyTrial& trial) {
    if (!trial.capability.empty() && !routing::is_capability_name(trial.capability)) {
        return {refuse(code::usage, trial.capability + " is not a capability name")};
    }
    const std::vector<PortConfig>& ports = parts_.config.ports;
    if (!trial.port.empty() &&
        std::ranges::find(ports, trial.port, &PortConfig::name) == ports.end()) {
        return {refuse(code::not_found, "no port " + trial.port)};
    }
    if (const std::string errors = compilation_().errors; !errors.empty()) {
        return {refuse(code::bad_config,
                       "the last reload found errors in the policies, so the previous ones still "
                       "apply; correct the errors and reload",
                       lines_of(errors))};
    }
    const PolicySet* const set = policies_.current().get();
    Json rows = Json::array();
    routing::PolicyMask matched = 0;
    std::vector<std::uint32_t> rules;
    for (const auto direction : {PolicyDirection::in, PolicyDirection::out}) {
        if (set == nullptr) {
            break;
        }
        if (!set->matching_rules(direction, trial.payload, rules)) {
            return {refuse(code::failed, "Hyperscan failed")};
        }
        for (const std::uint32_t rule : rules) {
            const std::size_t rank = set->policy_of(rule);
            const Policy& policy = set->policies()[rank];
            const routing::PolicyRule& found = set->rule(rule);
            matched |= routing::PolicyMask{1} << rank;
            rows.push_back({{"direction", name_of(direction)},
                            {"policy", policy.name},
                            {"action", name_of(policy.action)},
                            {"priority", policy.priority},
                            {"ports", port_names_of(policy, parts_.config)},
                            {"capability", capability_of(policy)},
                            {"rule", found.expression.text},
                            {"where", found.where}});
        }
    }
    return scan_timer_.add_times({{"matches", rows},
                                  {"bytes", trial.payload.size()},
                                  {"decides", decisions(set, ports, trial, matched)}},
                                 policies_.current(),
                                 trial.payload);
}

}  // namespace posthaste::controlplane
