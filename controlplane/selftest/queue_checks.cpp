// SPDX-License-Identifier: BSD-3-Clause
// Checks of the queues, and of loss without load.
#include <algorithm>
#include <string>

#include "controlplane/selftest/checks.h"

#include "controlplane/config/joined.h"

namespace posthaste::controlplane::selftest {
namespace {

constexpr unsigned kFlowsLeast = 256;
// With so many, a fair hash leaves no queue empty: (1 - 1/n)^(32 n) is below 1e-13.
constexpr unsigned kFlowsPerQueue = 32;

constexpr const char* kFewerQueues =
    "look for IOMMU faults in dmesg, and update the NIC's firmware; until then, use ";

// "queue 1" or "queues 1, 3".
std::string queues_text(const std::vector<std::uint16_t>& queues) {
    return (queues.size() == 1 ? "queue " : "queues ") +
           joined(queues, ", ", [](unsigned queue) { return std::to_string(queue); });
}

// Each flow has two probes, one after the other.
struct Tally {
    unsigned sent = 0;
    unsigned lost = 0;
    unsigned lost_flows = 0;  // of which no probe has arrived
    unsigned damaged = 0;
    unsigned doubled = 0;
    unsigned split_flows = 0;  // on two receive queues
    std::vector<std::uint16_t> empty_queues;
    std::vector<std::uint16_t> dead_tx_queues;
};

Tally send_flows(const Direction& way, routing::Family family, bool varies_addresses) {
    const CableEnd& receiver = way.receiver();
    const unsigned queues = std::max(receiver.rx_queues, way.sender().tx_queues);
    std::vector<Probe> probes;
    for (Probe probe :
         way.flows(way.unicast(family), std::max(kFlowsLeast, queues * kFlowsPerQueue))) {
        if (varies_addresses) {
            probe.source_ip = test_address(family, way.from, probe.flow);
        }
        probes.insert(probes.end(), 2, probe);
    }
    const std::vector<Fate> fates = way.cable.exchange(way.from, probes);
    std::vector<bool> has_received(receiver.rx_queues);
    std::vector<bool> has_sent(way.sender().tx_queues);
    for (std::size_t i = 0; i < probes.size(); ++i) {
        if (fates[i].copies > 0) {
            has_received[fates[i].rx_queue] = true;
            has_sent[probes[i].tx_queue] = true;
        }
    }
    Tally tally;
    for (std::size_t i = 0; i < probes.size(); ++i) {
        if (!has_sent[probes[i].tx_queue]) {
            continue;  // its loss has a cause already
        }
        const Fate& fate = fates[i];
        ++tally.sent;
        tally.lost += fate.copies == 0 ? 1 : 0;
        tally.damaged += fate.copies > 0 && !has_passed(probes[i], fate) ? 1 : 0;
        tally.doubled += fate.copies > 1 ? 1 : 0;
        if (i % 2 == 1) {
            const Fate& first = fates[i - 1];
            const bool have_arrived = first.copies > 0 && fate.copies > 0;
            tally.lost_flows += first.copies + fate.copies == 0 ? 1 : 0;
            tally.split_flows += have_arrived && first.rx_queue != fate.rx_queue ? 1 : 0;
        }
    }
    for (std::uint16_t queue = 0; queue < receiver.filled_queues; ++queue) {
        if (!has_received[queue]) {
            tally.empty_queues.push_back(queue);
        }
    }
    for (std::uint16_t queue = 0; queue < way.sender().tx_queues; ++queue) {
        if (!has_sent[queue]) {
            tally.dead_tx_queues.push_back(queue);
        }
    }
    return tally;
}

std::string share_text(unsigned part, const Tally& tally) {
    return std::to_string(part) + " of " + std::to_string(tally.sent) + " frames";
}

CheckResult judge_tx_queues(const Direction& way, const Tally& tally) {
    if (!tally.dead_tx_queues.empty()) {
        return {Verdict::failed,
                "no frame arrives from transmit " + queues_text(tally.dead_tx_queues) + " of " +
                    way.sender().name,
                kFewerQueues + std::string("fewer workers")};
    }
    const unsigned queues = way.sender().tx_queues;
    return {Verdict::ok,
            queues == 1 ? "the queue sends" : "all " + std::to_string(queues) + " queues send"};
}

CheckResult judge_rx_queues(const Direction& way, routing::Family family, const Tally& tally) {
    const CableEnd& receiver = way.receiver();
    if (tally.sent == 0) {
        return {Verdict::skipped, "no frame arrives"};
    }
    if (!tally.empty_queues.empty()) {
        const std::string empty =
            "receive " + queues_text(tally.empty_queues) + " of " + receiver.name;
        if (tally.lost_flows > 0) {
            return {Verdict::failed,
                    "no frame arrives in " + empty + ", and " + share_text(tally.lost, tally) +
                        " are lost",
                    kFewerQueues + std::string("queues = 1")};
        }
        if (send_flows(way, family, true).empty_queues.empty()) {
            return {Verdict::warning,
                    "the NIC distributes frames by IP addresses and not by UDP ports, so all "
                    "frames of another router reach one worker",
                    "on a fabric port, use another NIC if one worker is too slow"};
        }
        return {
            Verdict::warning,
            "the NIC distributes no flow to " + empty + ", so workers stay idle",
            "set queues = " + std::to_string(receiver.filled_queues - tally.empty_queues.size()) +
                ", or turn on RSS for the NIC"};
    }
    if (tally.split_flows > 0) {
        return {Verdict::failed,
                "frames of one flow arrive in several queues of " + receiver.name +
                    ", so messages would be reordered",
                "set queues = 1"};
    }
    const std::string filled = std::to_string(receiver.filled_queues);
    if (receiver.filled_queues < receiver.rx_queues) {
        return {Verdict::warning,
                "the NIC distributes frames over " + filled + " queues, and the others stay empty",
                "set queues = " + filled};
    }
    return {Verdict::ok,
            receiver.rx_queues == 1
                ? "the queue receives"
                : "all " + filled + " queues receive, and each flow stays in one"};
}

CheckResult judge_delivery(const Tally& tally) {
    if (tally.sent == 0) {
        return {Verdict::skipped, "no frame arrives"};
    }
    if (tally.damaged > 0) {
        return {Verdict::failed,
                share_text(tally.damaged, tally) + " arrive corrupted",
                "try a direct cable, then another NIC or slot"};
    }
    if (tally.doubled > 0) {
        return {Verdict::failed,
                share_text(tally.doubled, tally) + " arrive more than once",
                "look for a loop or a mirror port, and for bond members that are in no LAG"};
    }
    if (tally.lost == 0) {
        return {Verdict::ok, std::to_string(tally.sent) + " frames arrive once and unchanged"};
    }
    const std::string lost = share_text(tally.lost, tally) + " are lost without load";
    if (tally.lost_flows > 1 && tally.lost == 2 * tally.lost_flows) {
        return {Verdict::failed,
                lost + ", always those of the same flows",
                tally.empty_queues.empty() ? "check each member of the bonds and LAGs on the path"
                                           : "fix the receive queue that gets no frames"};
    }
    return {Verdict::failed,
            lost,
            "clean or change the cable and the transceivers, and read the switch's error counters"};
}

}  // namespace

bool check_queues(const Direction& way, routing::Family family, const Progress& progress) {
    const auto tell = [&](CheckResult result) {
        result.text.insert(0, family == routing::Family::ipv6 ? "IPv6: " : "");
        progress.result(result);
    };
    progress.begin("tx-queues", way.name());
    const Tally tally = send_flows(way, family, false);
    tell(judge_tx_queues(way, tally));
    progress.begin("rx-queues", way.name());
    tell(judge_rx_queues(way, family, tally));
    progress.begin("delivery", way.name());
    tell(judge_delivery(tally));
    return tally.lost == 0 && tally.doubled == 0 && tally.dead_tx_queues.empty();
}

}  // namespace posthaste::controlplane::selftest
