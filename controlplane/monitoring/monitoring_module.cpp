// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/monitoring/monitoring_module.h"

#include <array>

#include "controlplane/monitoring/health.h"
#include "controlplane/monitoring/open_metrics.h"
#include "controlplane/process/version.h"

namespace posthaste::controlplane {

namespace {

void judge_drain(const Json& snapshot, HealthFindings& found) {
    if (snapshot.at("router").at("draining") == true) {
        found.warnings.emplace_back("the router shuts down");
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
    {"ready", kGauge, kOfRouter, "ready",
     "1 if all workers run, a port is up, and the router does not shut down."},
};
// clang-format on

constexpr MetricGroup kRouterMetricGroups[] = {{10, kRouterMetrics}};

}  // namespace

const ModuleInterface MonitoringModule::kInterface{
    .commands = kMonitoringCommands, .metrics = kRouterMetricGroups, .health = judge_drain};

void MonitoringModule::report(Json& snapshot) {
    Json& router = snapshot["router"];
    router["version"] = {{version(), 1}};
    router["uptime_seconds"] = parts_.clock.now_ms() / 1'000;
    router["ready"] = readiness().has_value();
    router["draining"] = draining_;
}

Outcome MonitoringModule::show_metrics() {
    return Json{{"text", to_open_metrics(metrics(), *snapshot())}};
}

Outcome MonitoringModule::check_health() {
    return judge_health(parts_.catalog.health_checks(), *snapshot());
}

Outcome MonitoringModule::snapshot() {
    Json all;
    for (const auto& module : parts_.modules.all()) {
        module->report(all);
    }
    return all;
}

Outcome MonitoringModule::readiness() {
    if (draining_) {
        return refuse(code::refused, "the router shuts down");
    }
    if (parts_.ports.bits_of_ports_up() == 0) {
        return refuse(code::failed, "no port is up");
    }
    return liveness();
}

}  // namespace posthaste::controlplane
