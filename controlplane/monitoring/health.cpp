// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/monitoring/health.h"

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "controlplane/memory/table_alarm.h"

namespace posthaste::controlplane {

namespace {

struct HealthFindings {
    std::vector<std::string> critical;  // messages or agents are refused or lost
    std::vector<std::string> warnings;
};

void judge_process(const Json& snapshot, HealthFindings& found) {
    for (const Json& worker : snapshot.at("workers")) {
        if (worker.at("stalled") == true) {
            found.critical.push_back("worker " + worker.at("worker").dump() +
                                     " hangs; restart the router");
        }
    }
    const Json& router = snapshot.at("router");
    if (router.at("memory_low") == true) {
        found.critical.emplace_back("memory is short, so new agents are refused; see show memory");
    }
    if (snapshot.contains("store") && snapshot.at("store").at("failing") == true) {
        found.critical.emplace_back(
            "the store cannot be written, so new agents are refused; see show log");
    }
    if (router.at("draining") == true) {
        found.warnings.emplace_back("the router shuts down");
    }
    if (router.at("reload_failed") == true) {
        found.warnings.emplace_back(
            "the last reload was refused, so the file is not what runs; see show log");
    }
}

void judge_tables(const Json& snapshot, HealthFindings& found) {
    for (const Json& table : snapshot.at("tables")) {
        const auto used = table.at("used").get<std::uint64_t>();
        const auto capacity = table.at("capacity").get<std::uint64_t>();
        if (capacity > 0 && used * 100 >= capacity * TableAlarm::kFillingPercent) {
            (used >= capacity ? found.critical : found.warnings)
                .push_back("the table of " + table.at("table").get<std::string>() + " has " +
                           std::to_string(used) + " of " + std::to_string(capacity) +
                           " entries; see show memory");
        }
    }
}

void judge_links(const Json& snapshot, HealthFindings& found) {
    for (const Json& port : snapshot.at("ports")) {
        if (port.at("up") == false) {
            found.critical.push_back("port " + port.at("name").get<std::string>() + " is down");
        }
    }
    for (const Json& router : snapshot.at("routers")) {
        if (router.at("path_down") == true) {
            found.warnings.push_back("router " + router.at("router").get<std::string>() +
                                     " does not answer on the fabric; see show routers");
        }
    }
    if (snapshot.contains("cluster")) {
        const Json& cluster = snapshot.at("cluster");
        if (const Json& failed = cluster.at("members").at("failed"); failed != 0) {
            found.warnings.push_back("failed members of the cluster: " + failed.dump() +
                                     "; see show peers");
        } else if (cluster.at("alone") == true) {
            found.warnings.emplace_back("this router is alone, but has seeds; see show peers");
        }
    }
}

// Other drops are caused by what senders send, and say nothing about the router.
void judge_overload(const Json& rates, HealthFindings& found) {
    constexpr std::array<std::string_view, 4> kOverload = {
        "shed", "punt_full", "tx_full", "no_buffer"};
    for (const Json& drop : rates.at("drops")) {
        const auto reason = drop.at("reason").get<std::string>();
        if (std::ranges::count(kOverload, reason) > 0) {
            found.warnings.push_back("overload: frames from port " +
                                     drop.at("port").get<std::string>() + " are dropped as " +
                                     reason + "; see show rates");
        }
    }
}

template <typename Number>
Number column_sum(const Json& rows, const char* key) {
    Number total = 0;
    for (const Json& row : rows) {
        total += row.at(key).get<Number>();
    }
    return total;
}

}  // namespace

Json judge_health(const Json& snapshot, const Json& rates) {
    HealthFindings found;
    judge_process(snapshot, found);
    judge_links(snapshot, found);
    judge_tables(snapshot, found);
    judge_overload(rates, found);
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
        values[key] = column_sum<std::uint64_t>(rates.at("ports"), key);
    }
    return {{"status", findings.empty() ? Json("ok") : findings[0]["status"]},
            {"summary", summary},
            {"findings", findings},
            {"values", values}};
}

}  // namespace posthaste::controlplane
