// SPDX-License-Identifier: BSD-3-Clause
// MonitoringModule: collects the metrics and health checks of all modules. Control thread only.
#pragma once

#include <cstdint>
#include <span>

#include "controlplane/command/sliced_reply.h"
#include "controlplane/core/catalog.h"
#include "controlplane/core/control_clock.h"
#include "controlplane/core/module.h"
#include "controlplane/core/modules.h"
#include "controlplane/core/workers.h"

namespace posthaste::controlplane {

class MonitoringModule final : public Module {
  public:
    struct Parts {
        const ControlClock& clock;
        const Catalog& catalog;
        const Modules& modules;
        const Workers& workers;
    };

    static const ModuleInterface kInterface;

    explicit MonitoringModule(const Parts& parts) : parts_(parts) {}

    void report(Json& snapshot) override;

    void begin_drain(std::uint64_t /*now_ms*/) override { draining_ = true; }

    [[nodiscard]] std::span<const Metric> metrics() const noexcept {
        return parts_.catalog.metrics();
    }

    // {text: all metrics as OpenMetrics}
    [[nodiscard]] Reply show_metrics();

    // {status: "ok"|"warning"|"critical", summary, ready: as /readyz says,
    // findings: [{status, code, text}], the worst first,
    // advice: [{code, subject, text}], security gaps, which are a warning only if `is_strict`,
    // values: {agents, received_per_second, transmitted_per_second, dropped_per_second}}
    [[nodiscard]] Reply check_health(bool is_strict = false);

    // At once. It judges at most RouteCommands::kReportedMax of the other routers that have
    // trouble.
    [[nodiscard]] HealthFindings findings() const { return judge(reports()); }

    // For HTTP: the values of all metrics, and why the router is not live or not ready. Their keys
    // are no contract.
    [[nodiscard]] Reply snapshot();

    [[nodiscard]] Outcome liveness() { return parts_.workers.liveness(); }

    [[nodiscard]] Outcome readiness();

  private:
    [[nodiscard]] Json reports() const;
    // The reports with a row for each other router.
    [[nodiscard]] Slice full_reports() const;
    // The same with the results of the health checks, and the series of the capabilities.
    [[nodiscard]] Slice judged_reports() const;
    [[nodiscard]] HealthFindings judge(const Json& reports) const;

    Parts parts_;
    bool draining_ = false;
};

}  // namespace posthaste::controlplane
