// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/monitoring/health.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>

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

HealthFindings judge_health(std::span<const HealthCheck> checks, const Json& snapshot) {
    HealthFindings found;
    for (const HealthCheck check : checks) {
        check(snapshot, found);
    }
    return found;
}

Json check_answer(const HealthFindings& found, const Json& snapshot, bool is_strict) {
    Json findings = Json::array();
    for (const Finding& finding : found.all()) {
        findings.push_back({{"status", name_of(finding.kind.severity)},
                            {"code", finding.kind.code},
                            {"text", finding.text}});
    }
    const auto agents = column_sum<std::uint64_t>(snapshot.at("ports"), "agents");
    std::string summary = "ports up: " + std::to_string(snapshot.at("ports").size()) +
                          ", agents: " + std::to_string(agents);
    const Json advice = snapshot.value("advice", Json::array());
    const Json& failures = findings.empty() && is_strict ? advice : findings;
    if (!failures.empty()) {
        summary = failures[0]["text"].get<std::string>();
        summary +=
            failures.size() > 1 ? " (and " + std::to_string(failures.size() - 1) + " more)" : "";
    }
    Json values = {{"agents", agents}};
    for (const char* const key :
         {"received_per_second", "transmitted_per_second", "dropped_per_second"}) {
        values[key] = column_sum<std::uint64_t>(snapshot.at("rates").at("ports"), key);
    }
    const std::string status = failures.empty() ? "ok" : failures[0].value("status", "warning");
    return {{"status", status},
            {"summary", summary},
            {"ready", readiness_of(found).has_value()},
            {"findings", std::move(findings)},
            {"advice", advice},
            {"values", values}};
}

Outcome readiness_of(const HealthFindings& found) {
    for (const Finding& finding : found.all()) {
        if (finding.kind.fails == Fails::readiness) {
            return refuse(finding.kind.code, finding.text);
        }
    }
    return Json();
}

Json findings_by_code(std::span<const FindingKind> kinds, const HealthFindings& found) {
    Json rows = Json::array();
    for (const FindingKind& kind : kinds) {
        const auto count = std::ranges::count(
            found.all(), kind.code, [](const Finding& finding) { return finding.kind.code; });
        rows.push_back({{"code", kind.code}, {"count", {{name_of(kind.severity), count}}}});
    }
    return rows;
}

}  // namespace posthaste::controlplane
