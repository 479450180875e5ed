// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/forward/overload.h"

#include <rte_mbuf.h>

#include <algorithm>
#include <cstdio>
#include <functional>
#include <span>
#include <string>

namespace posthaste::tools {

namespace {

struct PriorityPart {
    const char* name;
    std::uint8_t priority;
    unsigned tenths;  // of the offered frames
};

// Half of the frames must go. That is more than the low ones, so normal ones are shed, too.
constexpr std::array<PriorityPart, 3> kPriorityParts = {
    {{"low", 1, 3}, {"normal", 5, 6}, {"high", 8, 1}}};
constexpr double kOfferedLoad = 2;
constexpr double kSaturatingLoad = 16;  // keeps the ring full even if the estimate is far too low

using ByPriority = std::array<std::uint64_t, 16>;

// All frames of a scenario have the same outer headers.
void count_priorities(ByPriority& counts, std::span<rte_mbuf*> frames) {
    const auto* const first = rte_pktmbuf_mtod(frames[0], const std::uint8_t*);
    const bool vlan = first[12] == 0x81;
    const bool ipv6 = first[vlan ? 16 : 12] == 0x86;
    const Link link{.family = ipv6 ? routing::Family::ipv6 : routing::Family::ipv4, .vlan = vlan};
    const std::size_t at = link.message_at() + offsetof(routing::WireHeader, priority);
    for (const rte_mbuf* const frame : frames) {
        ++counts[rte_pktmbuf_mtod(frame, const std::uint8_t*)[at] >> 4];
    }
}

double ns_per_delivered_frame(const NicResult& result) {
    return result.elapsed_ns / static_cast<double>(std::max<std::uint64_t>(result.delivered, 1));
}

}  // namespace

std::vector<Scenario> overload_scenarios(const Scenario& base, bool mixed) {
    Scenario highest = base;
    highest.traffic.kinds.clear();
    for (const PriorityPart& part : kPriorityParts) {
        for (FrameKind kind : base.traffic.kinds) {
            kind.priority = mixed ? part.priority : kind.priority;
            kind.weight *= part.tenths;
            highest.traffic.kinds.push_back(kind);
        }
    }
    Scenario overloaded = highest;
    highest.key = "priorities";
    highest.title = "from a ring, peak throughput";
    highest.config.dataplane.shed = false;
    overloaded.key = "overload";
    overloaded.title = "twice that offered, delivered";
    if (!mixed) {
        return {highest, overloaded};
    }
    Scenario of_one_priority = overload_scenarios(base, false).back();
    of_one_priority.key = "overload_one_priority";
    of_one_priority.title = "the same with one priority";
    return {highest, overloaded, of_one_priority};
}

NicResult OverloadRun::flood(std::size_t scenario, double load, const Rig::BurstWork& on_sent) {
    const NicTrial trial{.load = load * 1e3 / frame_ns_,
                         .length_ns = seconds_ * 1e9,
                         .frame_ns = frame_ns_,
                         .is_flood = true};
    return rig_.trial(scenario, trial, on_sent);
}

double OverloadRun::highest() {
    frame_ns_ = ns_per_delivered_frame(flood(first_, kSaturatingLoad));
    return frame_ns_;
}

double OverloadRun::overloaded_with_one_priority() {
    return ns_per_delivered_frame(flood(first_ + 2, kOfferedLoad));
}

double OverloadRun::overloaded() {
    ByPriority delivered{};
    const NicResult result =
        flood(first_ + 1, kOfferedLoad, std::bind_front(count_priorities, std::ref(delivered)));
    const auto offered = static_cast<double>(std::max<std::uint64_t>(result.offered, 1));
    offered_.push_back(offered);
    missed_.push_back(static_cast<double>(result.missed) / offered);
    for (std::size_t i = 0; i < kPriorityParts.size(); ++i) {
        const PriorityPart& part = kPriorityParts[i];
        delivered_[i].push_back(static_cast<double>(delivered[part.priority]) /
                                (offered * part.tenths / 10));
    }
    return ns_per_delivered_frame(result);
}

void OverloadRun::add_results(Report& report) const {
    report.ratios.push_back({"overload_rate",
                             "twice the load: throughput vs peak",
                             median_ratio(*report.row("priorities"), *report.row("overload")),
                             mixed_ ? 0.5 : 0.9});
    if (mixed_) {
        report.ratios.push_back({"overload_high_share",
                                 "twice the load: share of the high priority delivered",
                                 median(delivered_.back()),
                                 0.95});
        report.ratios.push_back(
            {"overload_one_priority_rate",
             "twice the load, one priority: throughput vs peak",
             median_ratio(*report.row("priorities"), *report.row("overload_one_priority")),
             0.9});
    }
    std::string note = "twice the load, share of the offered frames:";
    const auto add = [&report, &note](const std::string& key, const std::vector<double>& shares) {
        std::array<char, 64> text;
        std::snprintf(text.data(), text.size(), " %s %.2f", key.c_str(), median(shares));
        note += text.data();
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
