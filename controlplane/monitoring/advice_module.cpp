// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/monitoring/advice_module.h"

#include <algorithm>

#include "controlplane/core/module_interface.h"
#include "controlplane/process/log.h"

namespace posthaste::controlplane {

namespace {

// clang-format off
constexpr Metric kAdviceMetrics[] = {
    {"advice", kGauge, {"/advice_counts", "code", "code"}, "count",
     "Security gaps that posthastectl check lists as advice."},
};
// clang-format on

constexpr MetricGroup kAdviceMetricGroups[] = {{11, kAdviceMetrics}};

}  // namespace

const ModuleInterface AdviceModule::kInterface{.metrics = kAdviceMetricGroups};

std::vector<Advice> AdviceModule::current() const {
    std::vector<Advice> advice;
    for (const auto& module : parts_.modules.all()) {
        module->advise(advice);
    }
    std::erase_if(advice, [this](const Advice& each) { return is_ignored(each, parts_.config); });
    return advice;
}

bool AdviceModule::poll(Phase /*phase*/, std::uint64_t /*now_ms*/) {
    std::set<std::string> names;
    for (const Advice& advice : current()) {
        names.insert(advice.name());
        if (!logged_.contains(advice.name())) {
            // Each has its own site, since the log sums up repeated lines of one site.
            log_at(LogLevel::notice,
                   advice.name(),
                   "advice: " + advice.text + " (" + advice.name() + ")");
        }
    }
    for (const std::string& name : logged_) {
        if (!names.contains(name)) {
            log_at(LogLevel::notice, name + " ended", "advice " + name + " no longer applies");
        }
    }
    logged_ = std::move(names);
    return false;
}

void AdviceModule::report(Json& snapshot) {
    const std::vector<Advice> all = current();
    Json rows = Json::array();
    for (const Advice& advice : all) {
        rows.push_back(
            {{"code", advice.code()}, {"subject", advice.subject}, {"text", advice.text}});
    }
    Json counts = Json::array();
    for (const std::string_view code : kAdviceCodes) {
        counts.push_back({{"code", code}, {"count", std::ranges::count(all, code, &Advice::code)}});
    }
    snapshot["advice"] = std::move(rows);
    snapshot["advice_counts"] = std::move(counts);
}

}  // namespace posthaste::controlplane
