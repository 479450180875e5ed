// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/monitoring/limits_module.h"

#include <array>
#include <cstddef>
#include <string>
#include <utility>

#include "controlplane/core/module_interface.h"
#include "controlplane/monitoring/limit_rows.h"
#include "controlplane/process/log.h"

namespace posthaste::controlplane {

namespace {

std::string reached_text(const LimitRow& row) {
    return "the limit \"" + std::string(row.kind.name) +
           "\" is reached: " + std::to_string(row.capacity) + " (" +
           std::string(row.kind.key.empty() ? "fixed" : row.kind.key) + "); " +
           std::string(row.kind.effect) + "; see show limits";
}

constexpr std::array kLimitCommands{
    Command{"show limits",
            Access::monitor,
            {},
            {},
            "Show queue and rate limits with their current usage.",
            call<&LimitsModule::show_limits>()},
};

constexpr MetricSource kOfLimits{"/limits"};

// clang-format off
constexpr Metric kLimitMetrics[] = {
    {"limit_used", kGauge, kOfLimits, "used",
     "Current usage of a resource listed by show limits.", "limit"},
    {"limit_capacity", kGauge, kOfLimits, "capacity",
     "Capacity of a resource listed by show limits.", "limit"},
    {"limit_refusals", kCounter, kOfLimits, "refused",
     "Rejections caused by a limit listed by show limits.", "limit"},
};
// clang-format on

constexpr MetricGroup kLimitMetricGroups[] = {{115, kLimitMetrics}};

}  // namespace

const ModuleInterface LimitsModule::kInterface{.commands = kLimitCommands,
                                               .metrics = kLimitMetricGroups};

bool LimitsModule::poll(Phase /*phase*/, std::uint64_t now_ms) {
    const std::vector<LimitRow> rows = limit_rows(parts_.config, parts_.modules);
    seen_.resize(rows.size());
    for (std::size_t i = 0; i < rows.size(); ++i) {
        const LimitRow& row = rows[i];
        const bool reached = row.refused
                                 ? std::exchange(seen_[i].refused, *row.refused) < *row.refused
                                 : row.used >= row.capacity;
        // An operator who sets a limit to 0 wants it so.
        if (!reached || !row.kind.logged || row.capacity == 0) {
            continue;
        }
        const auto before_ms = std::exchange(seen_[i].reached_ms, now_ms);
        if (!before_ms || now_ms - *before_ms >= kQuietMs) {
            // Refusals come with every burst of senders, and they repeat their requests.
            log_at(row.refused ? LogLevel::notice : LogLevel::warning, {}, reached_text(row));
        }
    }
    return false;
}

void LimitsModule::report(Json& snapshot) {
    Json used = Json::object();
    Json capacity = Json::object();
    Json refused = Json::object();
    for (const LimitRow& row : limit_rows(parts_.config, parts_.modules)) {
        const std::string name(row.kind.name);
        capacity[name] = row.capacity;
        if (row.used) {
            used[name] = *row.used;
        }
        if (row.refused) {
            refused[name] = *row.refused;
        }
    }
    snapshot["limits"] = {{"used", std::move(used)},
                          {"capacity", std::move(capacity)},
                          {"refused", std::move(refused)}};
}

Outcome LimitsModule::show_limits() {
    Json rows = Json::array();
    for (const LimitRow& row : limit_rows(parts_.config, parts_.modules)) {
        rows.push_back({{"limit", row.kind.name},
                        {"used", row.used ? Json(*row.used) : Json(nullptr)},
                        {"capacity", row.capacity},
                        {"refused", row.refused ? Json(*row.refused) : Json(nullptr)},
                        {"key", row.kind.key.empty() ? Json(nullptr) : Json(row.kind.key)}});
    }
    return rows;
}

}  // namespace posthaste::controlplane
