// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/selftest/checks.h"

#include <algorithm>
#include <array>

namespace posthaste::controlplane::selftest {
namespace {

constexpr std::array<Side, 2> kSides = {0, 1};

// Returns the network with the longest packets that pass in both directions.
Network check_mtus(const Plan& plan,
                   Cable& cable,
                   const std::vector<std::uint16_t>& passing,
                   const Progress& progress) {
    Network longest{passing.front(), kShortestPacket};
    for (const Network& network : plan.networks) {
        const bool passes = std::ranges::count(passing, network.vlan) > 0;
        std::uint16_t both = passes ? network.mtu : 0;
        for (const Side from : kSides) {
            const Direction way{cable, from, network.vlan};
            progress.begin("mtu", way.name());
            if (passes) {
                const MtuResult found = check_mtu(way, network.mtu);
                progress.result(found.result);
                both = std::min(both, found.passes);
            } else {
                progress.result({Verdict::skipped, vlan_text(network.vlan) + ": no frame passes"});
            }
        }
        longest = both > longest.mtu ? Network{network.vlan, both} : longest;
    }
    return longest;
}

void check_under_load(const Plan& plan,
                      const Direction& way,
                      std::uint16_t mtu,
                      bool is_lossless,
                      const Progress& progress) {
    progress.begin("loss-counter", way.name());
    if (!is_lossless || plan.rate_ms == 0) {
        const CheckResult skipped{
            Verdict::skipped,
            is_lossless ? "--seconds 0 allows no load" : "frames are lost without load"};
        progress.result(skipped);
        progress.begin("rate", way.name());
        progress.result(skipped);
        return;
    }
    progress.result(check_loss_counter(way));
    const std::uint32_t ms = plan.rate_ms / 4;  // two directions, two sizes
    progress.begin("rate", way.name());
    progress.result(check_rate(way, kShortestPacket, ms));
    if (mtu > kShortestPacket) {
        progress.begin("rate", way.name());
        progress.result(check_rate(way, mtu, ms));
    }
}

}  // namespace

void run_checks(const Plan& plan, Cable& cable, const Progress& progress) {
    const std::vector<std::uint16_t> passing = check_network(plan, cable, progress);
    if (passing.empty()) {
        progress.begin("others", "");
        progress.result({Verdict::skipped, "they need frames that pass in both directions"});
        return;
    }
    const Network network = check_mtus(plan, cable, passing, progress);
    std::array<bool, 2> is_lossless{};
    for (const Side from : kSides) {
        const Direction way{cable, from, network.vlan};
        // Load is IPv4, so its queues are always checked.
        is_lossless[from] = check_queues(way, routing::Family::ipv4, progress);
        if (plan.uses_ipv6) {
            check_queues(way, routing::Family::ipv6, progress);
        }
    }
    for (const Side from : kSides) {
        check_filters(plan, {cable, from, network.vlan}, progress);
    }
    for (const Side from : kSides) {
        check_under_load(
            plan, {cable, from, network.vlan}, network.mtu, is_lossless[from], progress);
    }
    for (const Side side : kSides) {
        if (!cable.link(side).up) {
            progress.begin("link", cable.end(side).name);
            progress.result({Verdict::failed,
                             "the link was lost during the test, so other results may be wrong",
                             "check the cable and the transceivers, and read the switch's log"});
        }
    }
}

}  // namespace posthaste::controlplane::selftest
