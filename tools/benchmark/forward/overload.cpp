// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/forward/overload.h"

#include <algorithm>
#include <format>
#include <string>

namespace posthaste::tools {

namespace {

constexpr double kOfferedLoad = 2;
constexpr double kSaturatingLoad = 16;  // keeps the ring full even if the estimate is far too low

double ns_per_delivered_frame(const NicResult& result) {
    return result.elapsed_ns / static_cast<double>(std::max<std::uint64_t>(result.delivered, 1));
}

Scenario with_priorities(const Scenario& base, bool mixed, const char* key, const char* title) {
    Scenario scenario = base;
    scenario.key = key;
    scenario.title = title;
    scenario.traffic.kinds.clear();
    for (const PriorityPart& part : kPriorityParts) {
        for (FrameKind kind : base.traffic.kinds) {
            kind.priority = mixed ? part.priority : kind.priority;
            kind.weight *= part.tenths;
            scenario.traffic.kinds.push_back(kind);
        }
    }
    return scenario;
}

}  // namespace

std::vector<Scenario> overload_scenarios(const Scenario& base, bool mixed) {
    std::vector scenarios = {
        with_priorities(base, mixed, kPeakKey, "from a ring, peak throughput"),
        with_priorities(base, mixed, kOverloadKey, "twice that offered, delivered")};
    scenarios[0].config.dataplane.shed = false;
    const auto add_without_status = [&scenarios](Scenario scenario) {
        scenario.key += kNoStatusSuffix;
        scenario.has_descriptor_status = false;
        scenarios.push_back(scenario);
    };
    if (mixed) {
        scenarios.push_back(
            with_priorities(base, false, kOnePriorityKey, "the same with one priority"));
        scenarios.push_back(without_shedding(scenarios[2]));
        add_without_status(scenarios[2]);
    }
    add_without_status(scenarios[1]);
    return scenarios;
}

NicResult OverloadRun::flood(std::size_t scenario, double load) {
    const NicTrial trial{.load = load * 1e3 / frame_ns_,
                         .length_ns = seconds_ * 1e9,
                         .frame_ns = frame_ns_,
                         .is_flood = true};
    return rig_.trial(scenario, trial);
}

double OverloadRun::highest() {
    frame_ns_ = ns_per_delivered_frame(flood(first_, kSaturatingLoad));
    return frame_ns_;
}

double OverloadRun::overloaded_with_one_priority() {
    return ns_per_delivered_frame(flood(first_ + 2, kOfferedLoad));
}

double OverloadRun::overloaded() {
    const NicResult result = flood(first_ + 1, kOfferedLoad);
    const auto offered = static_cast<double>(std::max<std::uint64_t>(result.offered, 1));
    offered_.push_back(offered);
    missed_.push_back(static_cast<double>(result.missed) / offered);
    for (std::size_t i = 0; i < kPriorityParts.size(); ++i) {
        delivered_[i].push_back(result.delivered_shares[i]);
    }
    return ns_per_delivered_frame(result);
}

void OverloadRun::add_results(Report& report) const {
    if (mixed_) {
        const Ratio high{.key = "overload_high_share",
                         .title = "twice the load: share of the high priority delivered",
                         .goal = 0.99};
        report.ratios.push_back(high.with_samples(delivered_.back()));
    }
    std::string note = "twice the load, share of the offered frames:";
    const auto add = [&report, &note](const std::string& key, const std::vector<double>& shares) {
        note += std::format(" {} {:.2f}", key, median(shares));
        report.more["overload"][key] = median(shares);
    };
    for (std::size_t i = 0; mixed_ && i < kPriorityParts.size(); ++i) {
        add(std::string(kPriorityParts[i].name) + "_delivered", delivered_[i]);
    }
    add("missed_by_full_ring", missed_);
    report.more["overload"]["offered_frames"] = median(offered_);
    report.notes.push_back(note);
}

}  // namespace posthaste::tools
