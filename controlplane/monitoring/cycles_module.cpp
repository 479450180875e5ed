// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/monitoring/cycles_module.h"

#include <algorithm>
#include <array>
#include <functional>

#include "controlplane/core/module_interface.h"

namespace posthaste::controlplane {

namespace {

constexpr std::array kCycleOptions{
    Parameter{"reset", ValueKind::flag, Need::optional, "Reset the statistics after showing them."},
};

constexpr std::array kCycleCommands{
    Command{"show cycles",
            Access::monitor,
            {},
            kCycleOptions,
            "Show the longest control thread cycles and the modules responsible.",
            call<CyclesModule>([](CyclesModule& module, const Arguments& a) -> Outcome {
                if (a.has("reset") && a.caller.read_only) {
                    return refuse(code::refused, "--reset needs the admin socket");
                }
                return module.show_cycles(a.has("reset"));
            })},
};

// clang-format off
constexpr Metric kCycleMetrics[] = {
    {"longest_cycle_seconds", kGauge, kOfRouter, "longest_cycle_seconds",
     "CPU time of the longest control thread cycle in the last one to two minutes, "
     "labelled with the module that used most of it.", "module"},
};
// clang-format on

constexpr MetricGroup kCycleMetricGroups[] = {{155, kCycleMetrics}};

}  // namespace

const ModuleInterface CyclesModule::kInterface{.commands = kCycleCommands,
                                               .metrics = kCycleMetricGroups};

void CyclesModule::report(Json& snapshot) {
    Json& seconds = snapshot["router"]["longest_cycle_seconds"];
    for (const CycleWatch::Longest& each : parts_.cycles.longest()) {
        const std::uint64_t us = std::max(each.this_minute_ns, each.last_minute_ns) / 1'000;
        seconds[std::string(each.part)] = static_cast<double>(us) / 1e6;
    }
}

Outcome CyclesModule::show_cycles(bool reset) {
    std::vector<CycleWatch::Longest> all = parts_.cycles.longest();
    std::ranges::stable_sort(all, std::greater(), &CycleWatch::Longest::since_reset_ns);
    Json rows = Json::array();
    for (const CycleWatch::Longest& each : all) {
        rows.push_back({{"module", each.part}, {"longest_us", each.since_reset_ns / 1'000}});
    }
    if (reset) {
        parts_.cycles.reset();
    }
    return Json{{"longest_us", all.front().since_reset_ns / 1'000},
                {"module", all.front().part},
                {"modules", std::move(rows)}};
}

}  // namespace posthaste::controlplane
