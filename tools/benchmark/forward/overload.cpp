// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/forward/overload.h"

#include <rte_cycles.h>
#include <rte_ethdev.h>
#include <rte_malloc.h>
#include <rte_mbuf.h>

#include <cstdio>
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

// A tx callback. All frames of a scenario have the same outer headers.
std::uint16_t count_priorities(std::uint16_t /*port*/,
                               std::uint16_t /*queue*/,
                               rte_mbuf** frames,
                               std::uint16_t count,
                               void* by_priority) {
    if (count == 0) {
        return 0;
    }
    const auto* const first = rte_pktmbuf_mtod(frames[0], const std::uint8_t*);
    const bool vlan = first[12] == 0x81;
    const bool ipv6 = first[vlan ? 16 : 12] == 0x86;
    const Link link{.family = ipv6 ? routing::Family::ipv6 : routing::Family::ipv4, .vlan = vlan};
    const std::size_t at = link.message_at() + offsetof(routing::WireHeader, priority);
    for (std::uint16_t i = 0; i < count; ++i) {
        ++static_cast<std::uint64_t*>(
            by_priority)[rte_pktmbuf_mtod(frames[i], const std::uint8_t*)[at] >> 4];
    }
    return count;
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
    highest.config.ports[kIngressPort].device = clocked_device();
    Scenario overloaded = highest;
    highest.key = "priorities";
    highest.title = "from a ring, highest rate";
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

Rig::Turned OverloadRun::forward_counting(ByPriority& delivered) {
    const std::uint16_t egress = rig_.egress_ethdev();
    const rte_eth_rxtx_callback* const callback =
        rte_eth_add_tx_callback(egress, 0, count_priorities, delivered.data());
    const Rig::Turned turned = rig_.forward(cycles_);
    rte_eth_remove_tx_callback(egress, 0, callback);
    rte_free(const_cast<rte_eth_rxtx_callback*>(callback));
    return turned;
}

double OverloadRun::highest() {
    rig_.select(first_);
    rig_.ring().offer(1);  // a frame in each cycle
    rig_.warm_up(cycles_);
    ByPriority delivered{};  // counted here too, so that both rows have this cost
    const Rig::Turned turned = forward_counting(delivered);
    rig_.ring().offer(0);
    highest_per_cycle_ = static_cast<double>(turned.frames) / static_cast<double>(turned.cycles);
    return turned.ns_per_frame();
}

void OverloadRun::begin_flood(std::size_t scenario) {
    rig_.select(scenario);
    rig_.ring().offer(kOfferedLoad * highest_per_cycle_);
    rig_.warm_up(cycles_);
}

void OverloadRun::end_flood() {
    rig_.ring().offer(0);
    rig_.run_until_idle();  // the next scenario clears all buffers
}

double OverloadRun::overloaded_with_one_priority() {
    begin_flood(first_ + 2);
    ByPriority delivered{};
    const Rig::Turned turned = forward_counting(delivered);
    end_flood();
    return turned.ns_per_frame();
}

double OverloadRun::overloaded() {
    begin_flood(first_ + 1);
    const RingFill& ring = rig_.ring().fill();
    const RingFill before = ring;
    ByPriority delivered{};
    const Rig::Turned turned = forward_counting(delivered);
    const auto offered =
        static_cast<double>(std::max<std::uint64_t>(ring.offered() - before.offered(), 1));
    offered_.push_back(offered);
    missed_.push_back(static_cast<double>(ring.missed() - before.missed()) / offered);
    for (std::size_t i = 0; i < kPriorityParts.size(); ++i) {
        const PriorityPart& part = kPriorityParts[i];
        delivered_[i].push_back(static_cast<double>(delivered[part.priority]) /
                                (offered * part.tenths / 10));
    }
    end_flood();
    return turned.ns_per_frame();
}

void OverloadRun::add_results(Report& report) const {
    report.ratios.push_back({"overload_rate",
                             "twice the load: rate delivered, to the highest rate",
                             median_ratio(*report.row("priorities"), *report.row("overload")),
                             mixed_ ? 0.5 : 0.9});
    if (mixed_) {
        report.ratios.push_back({"overload_high_share",
                                 "twice the load: share of the high priority delivered",
                                 median(delivered_.back()),
                                 0.95});
        report.ratios.push_back(
            {"overload_one_priority_rate",
             "twice the load, one priority: rate, to the highest rate",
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
