// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/monitoring/health.h"

#include <cstdint>
#include <string>

namespace posthaste::controlplane {

namespace {

template <typename Number>
Number column_sum(const Json& rows, const char* key) {
    Number total = 0;
    for (const Json& row : rows) {
        total += row.at(key).get<Number>();
    }
    return total;
}

}  // namespace

Json judge_health(std::span<const HealthCheck> checks, const Json& snapshot) {
    HealthFindings found;
    for (const HealthCheck check : checks) {
        check(snapshot, found);
    }
    Json findings = Json::array();
    for (const std::string& text : found.critical) {
        findings.push_back({{"status", "critical"}, {"text", text}});
    }
    for (const std::string& text : found.warnings) {
        findings.push_back({{"status", "warning"}, {"text", text}});
    }
    const auto agents = column_sum<std::uint64_t>(snapshot.at("ports"), "agents");
    std::string summary = "ports up: " + std::to_string(snapshot.at("ports").size()) +
                          ", agents: " + std::to_string(agents);
    if (!findings.empty()) {
        summary = findings[0]["text"].get<std::string>();
        summary +=
            findings.size() > 1 ? " (and " + std::to_string(findings.size() - 1) + " more)" : "";
    }
    Json values = {{"agents", agents}};
    for (const char* const key :
         {"received_per_second", "transmitted_per_second", "dropped_per_second"}) {
        values[key] = column_sum<std::uint64_t>(snapshot.at("rates").at("ports"), key);
    }
    return {{"status", findings.empty() ? Json("ok") : findings[0]["status"]},
            {"summary", summary},
            {"findings", findings},
            {"values", values}};
}

}  // namespace posthaste::controlplane
