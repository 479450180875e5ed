// SPDX-License-Identifier: BSD-3-Clause
// Operations::snapshot(): collects the values of all metrics (monitoring/metric_table.cpp).
#include <algorithm>
#include <array>

#include "controlplane/operations.h"
#include "controlplane/process/version.h"

namespace posthaste::controlplane {

namespace {

double seconds_of_cycles(const Router& router, std::uint64_t cycles) {
    return static_cast<double>(cycles) / static_cast<double>(router.clock.cycles_per_ms) / 1e3;
}

// {NAME: count}
Json counts_by_name(std::span<const std::string_view> names,
                    std::span<const std::uint64_t> counts) {
    Json object = Json::object();
    for (std::size_t i = 0; i < names.size(); ++i) {
        if (names[i] != "none") {
            object[std::string(names[i])] = counts[i];
        }
    }
    return object;
}

Json worker_values(const Router& router, std::span<const StallWatch> stalls) {
    Json rows = Json::array();
    for (std::size_t i = 0; i < router.workers.size(); ++i) {
        const dataplane::Worker& worker = *router.workers[i];
        rows.push_back(
            {{"worker", i},
             {"stalled", stalls[i].is_stalled()},
             {"busy_seconds", seconds_of_cycles(router, worker.counters().busy_cycles.read())},
             {"lookups",
              {{"cache", worker.lookups().hit_positive.read()},
               {"table", worker.lookups().found.read()},
               {"unknown", worker.lookups().unknown.read()}}}});
    }
    return rows;
}

Json lookup_histogram(const Router& router, std::size_t answer) {
    using routing::LookupTimes;
    constexpr unsigned kFirstBucket = 4;  // up to 16 ns
    Json buckets = Json::array();
    std::uint64_t count = 0;
    for (unsigned bits = 0; bits < LookupTimes::kBuckets; ++bits) {
        for (const auto& worker : router.workers) {
            count += worker->lookups().times[answer].ns.bucket[bits].read();
        }
        if (bits >= kFirstBucket && bits + 1 < LookupTimes::kBuckets) {
            buckets.push_back({static_cast<double>(1U << bits) / 1e9, count});
        }
    }
    std::uint64_t sum_ns = 0;
    for (const auto& worker : router.workers) {
        sum_ns += worker->lookups().times[answer].sum_ns.read();
    }
    return {{"buckets", std::move(buckets)},
            {"count", count},
            {"sum", static_cast<double>(sum_ns) / 1e9}};
}

// The tables that refuse entries when they are full. Caches are full all the time.
Json limited_tables(const Json& memory) {
    constexpr std::array<std::string_view, 5> kLimited = {
        "providers", "capability names", "patterns", "neighbours", "claims"};
    Json rows = Json::array({memory["routes"]});
    rows[0]["table"] = "routes";
    for (const Json& table : memory["tables"]) {
        if (std::ranges::count(kLimited, table["table"].get<std::string>()) > 0) {
            rows.push_back(table);
        }
    }
    return rows;
}

Json request_values(const RegistrarCounters& counters) {
    return {{"accepted", counts_by_name(routing::kRegisterOutcomeNames, counters.accepted)},
            {"deregistered", counters.deregistered},
            {"refused", counts_by_name(routing::kErrorNames, counters.refused)}};
}

}  // namespace

Outcome Operations::snapshot() {
    Json all;
    all["router"] = {{"version", {{version(), 1}}},
                     {"uptime_seconds", router_.now_ms() / 1'000},
                     {"ready", readiness().has_value()},
                     {"draining", router_.draining},
                     {"reload_failed", reload_.has_failed()},
                     {"memory_low", router_.memory_alarm},
                     {"messages", router_.messages()}};
    const RateSample totals = port_totals();
    const CounterBase since_start(router_.ports.size());
    for (std::size_t i = 0; i < router_.ports.size(); ++i) {
        Json& port = all["ports"].emplace_back(port_row(i, since_start));
        port["agents"] = router_.rib.agents_on_port(static_cast<std::uint16_t>(i));
        port["drops"] = counts_by_name(routing::kDropNames, totals.ports[i].drops);
        const FastPathTotals fast = fast_path_totals(i, since_start);
        port["fast_path"] = fast.taken;
        port["slow_path"] = counts_by_name(dataplane::kSlowReasonNames, fast.left);
        port["fast_path_share"] = fast.share().value_or(1);
    }
    all["workers"] = worker_values(router_, stalls_);
    for (std::size_t i = 0; i < routing::kLookupAnswerNames.size(); ++i) {
        all["lookup_times"].push_back({{"answer", routing::kLookupAnswerNames[i]},
                                       {"seconds", lookup_histogram(router_, i)}});
    }
    all["requests"] = request_values(router_.registrar->counters());
    all["identity"] = {{"conflicts", router_.ownership->conflicts()},
                       {"contests", router_.ownership->contests()},
                       {"cookies", router_.authenticator->counters().cookies},
                       {"signatures", router_.authenticator->counters().signatures}};
    all["tenants"] = show_tenants()->at("tenants");
    all["memory"] = *show_memory();
    all["tables"] = limited_tables(all["memory"]);
    all["capabilities"] = show_capabilities({.limit = 0, .after = {}})->at("frames");
    all["policies"] = show_policies()->at("policies");
    all["discovery"] = *show_discovery();
    all["routers"] = *show_routers();
    for (Json& router : all["routers"]) {
        router["path_down"] =
            router["out"] == false && (router["path"] == "down" || router["second_path"] == "down");
    }
    if (ClusterCommands* const commands = cluster()) {
        all["cluster"] = *commands->show_gossip();
        all["cluster"]["alone"] =
            all["cluster"]["members"]["alive"] <= 1 && !router_.config.cluster.seeds.empty();
    }
    if (router_.store != nullptr) {
        all["store"] = {{"failing", router_.store_trouble != 0},
                        {"answers_held", router_.pending_acks.size()}};
    }
    return all;
}

}  // namespace posthaste::controlplane
