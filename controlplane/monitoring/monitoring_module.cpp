// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/monitoring/monitoring_module.h"

#include <array>

#include "controlplane/monitoring/health.h"
#include "controlplane/monitoring/open_metrics.h"
#include "controlplane/process/version.h"

namespace posthaste::controlplane {

namespace {

constexpr FindingKind kShuttingDown{"shutting_down", Severity::warning, Fails::readiness};
constexpr std::array kDrainFindings{kShuttingDown};

void judge_drain(const Json& snapshot, HealthFindings& found) {
    if (snapshot.at("router").at("draining") == true) {
        found.add(kShuttingDown, "the router shuts down");
    }
}

constexpr std::array kMonitoringCommands{
    Command{"check",
            Access::monitor,
            {},
            {},
            "Judge the health of this router, as a plugin of Nagios does.",
            call<&MonitoringModule::check_health>()},
    Command{"show metrics",
            Access::monitor,
            {},
            {},
            "Show all metrics, as /metrics does.",
            call<&MonitoringModule::show_metrics>()},
};

// clang-format off
constexpr Metric kRouterMetrics[] = {
    {"version", kGauge, kOfRouter, "version",
     "Always 1. The label has the router's version and commit.", "version"},
    {"uptime_seconds", kGauge, kOfRouter, "uptime_seconds", "Time since the start."},
    {"ready", kGauge, kOfRouter, "ready", "1 if /readyz answers with status 200."},
    {"health_findings", kGauge, {"/findings", "code", "code"}, "count",
     "Findings of posthastectl check.", "severity"},
};
// clang-format on

constexpr MetricGroup kRouterMetricGroups[] = {{10, kRouterMetrics}};

}  // namespace

const ModuleInterface MonitoringModule::kInterface{.commands = kMonitoringCommands,
                                                   .metrics = kRouterMetricGroups,
                                                   .health = judge_drain,
                                                   .findings = kDrainFindings};

void MonitoringModule::report(Json& snapshot) {
    Json& router = snapshot["router"];
    router["version"] = {{version(), 1}};
    router["uptime_seconds"] = parts_.clock.now_ms() / 1'000;
    router["draining"] = draining_;
}

Outcome MonitoringModule::show_metrics() {
    return Json{{"text", to_open_metrics(metrics(), *snapshot())}};
}

Outcome MonitoringModule::check_health() {
    const Json all = reports();
    return check_answer(judge(all), all);
}

Outcome MonitoringModule::snapshot() {
    Json all = reports();
    const HealthFindings found = judge(all);
    all["router"]["ready"] = readiness_of(found).has_value();
    all["findings"] = findings_by_code(parts_.catalog.finding_kinds(), found);
    return all;
}

Outcome MonitoringModule::readiness() {
    return readiness_of(findings());
}

Json MonitoringModule::reports() const {
    Json all;
    for (const auto& module : parts_.modules.all()) {
        module->report(all);
    }
    return all;
}

HealthFindings MonitoringModule::judge(const Json& reports) const {
    return judge_health(parts_.catalog.health_checks(), reports);
}

}  // namespace posthaste::controlplane
