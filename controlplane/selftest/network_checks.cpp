// SPDX-License-Identifier: BSD-3-Clause
// Checks of links, VLANs and MTUs.
#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <string>

#include "controlplane/selftest/checks.h"

#include "controlplane/config/joined.h"

namespace posthaste::controlplane::selftest {
namespace {

constexpr std::uint32_t kRetryMs = 100;
// Once frames pass, the other VLANs get this time to follow.
constexpr std::uint64_t kStragglersMs = 2'000;

std::string seconds_text(const Plan& plan) {
    return std::to_string(plan.wait_ms / 1'000) + " s";
}

CheckResult judge_link(const Plan& plan, const Link& link) {
    if (!link.idle_members.empty()) {
        return {Verdict::failed,
                (link.up ? "the bond is up, but " : "the bond is down: ") +
                    joined(link.idle_members, ". "),
                "fix that, or test individual members by number, such as PORT/1"};
    }
    if (!link.up) {
        return {Verdict::failed,
                "no link after " + seconds_text(plan),
                "check the cable and the transceivers, and that the other end is enabled and has "
                "the same speed and FEC; a kernel interface must be up"};
    }
    std::string text =
        link.megabits == 0 ? "up" : "up, " + std::to_string(link.megabits) + " Mbit/s";
    if (!link.standby_members.empty()) {
        text += "; on standby, and so not tested: " + joined(link.standby_members);
    }
    return {Verdict::ok, text};
}

bool check_links(const Plan& plan, Cable& cable, const Progress& progress) {
    const auto is_whole = [&cable](Side side) {
        const Link link = cable.link(side);
        return link.up && link.idle_members.empty();
    };
    const std::uint64_t deadline = cable.now_ms() + plan.wait_ms;
    bool are_up = true;
    for (const Side side : {0U, 1U}) {
        progress.begin("link", cable.end(side).name);
        while (!is_whole(side) && cable.now_ms() < deadline) {
            cable.pause(kRetryMs);
        }
        const Link link = cable.link(side);
        progress.result(judge_link(plan, link));
        are_up = are_up && link.up;
    }
    return are_up;
}

// What has arrived of the frames of one VLAN.
struct VlanSigns {
    bool unicast = false;
    bool broadcast = false;
    bool damaged = false;
    std::optional<std::uint16_t> other_tag;

    [[nodiscard]] bool any() const { return unicast || broadcast || damaged || other_tag; }
};

struct Contact {
    std::map<std::uint16_t, VlanSigns> vlans;
    bool is_sent = false;  // a transmit queue has taken a frame

    [[nodiscard]] bool any() const {
        return std::ranges::any_of(vlans, [](const auto& each) { return each.second.any(); });
    }
};

void try_contact(Cable& cable, Side from, Contact& contact) {
    std::vector<Probe> probes;
    for (const auto& [vlan, signs] : contact.vlans) {
        if (!signs.unicast) {
            const Direction way{cable, from, vlan};
            const std::vector<Probe> flows = way.flows(way.unicast());
            probes.insert(probes.end(), flows.begin(), flows.end());
            probes.push_back(way.broadcast());
        }
    }
    const std::vector<Fate> fates = cable.exchange(from, probes);
    for (std::size_t i = 0; i < probes.size(); ++i) {
        VlanSigns& signs = contact.vlans[probes[i].vlan];
        contact.is_sent = contact.is_sent || !fates[i].refused;
        if (has_passed(probes[i], fates[i])) {
            (probes[i].destination.is_group() ? signs.broadcast : signs.unicast) = true;
        } else if (fates[i].copies > 0 && fates[i].vlan != probes[i].vlan) {
            signs.other_tag = fates[i].vlan;
        } else if (fates[i].copies > 0) {
            signs.damaged = true;
        }
    }
}

// A switch port with spanning tree forwards nothing for 30 s after its link has come up.
std::array<Contact, 2> await_contact(const Plan& plan, Cable& cable) {
    std::array<Contact, 2> contacts;
    for (Contact& contact : contacts) {
        contact.vlans[0] = {};  // tells a missing VLAN from a missing network
        for (const std::uint16_t vlan : plan.vlans()) {
            contact.vlans[vlan] = {};
        }
    }
    const auto passes = [&contacts](std::uint16_t vlan) {
        return contacts[0].vlans[vlan].unicast && contacts[1].vlans[vlan].unicast;
    };
    for (std::uint64_t deadline = cable.now_ms() + plan.wait_ms;; cable.pause(kRetryMs)) {
        try_contact(cable, 0, contacts[0]);
        try_contact(cable, 1, contacts[1]);
        if (std::ranges::all_of(plan.vlans(), passes) || cable.now_ms() >= deadline) {
            return contacts;
        }
        if (contacts[0].any() && contacts[1].any()) {
            deadline = std::min(deadline, cable.now_ms() + kStragglersMs);
        }
    }
}

CheckResult judge_contact(const Plan& plan, const Contact& there, const Contact& back) {
    if (there.any()) {
        return {Verdict::ok, "frames arrive"};
    }
    if (!there.is_sent) {
        return {Verdict::failed,
                "the sender's transmit queues accept no frames",
                "look for IOMMU faults in dmesg, and run posthastectl doctor"};
    }
    if (back.any()) {
        return {Verdict::failed,
                "no frame arrives, although frames pass in the other direction",
                "check both fibres, filters of the switch, and dmesg for IOMMU faults"};
    }
    if (plan.has_member) {
        return {Verdict::failed,
                "both have link, but no frame arrives within " + seconds_text(plan) +
                    "; a switch does not serve the members of an LACP bond one by one",
                "connect the two by a cable, or by switch ports of one network and of no LAG"};
    }
    return {Verdict::failed,
            "both ports have link, but no frame arrives within " + seconds_text(plan) +
                ": they are on different networks, or the switch carries none of their VLANs",
            "connect the ports by a cable, or give both switch ports the same VLANs; with spanning "
            "tree, raise --wait; if that is so already, look for IOMMU faults in dmesg"};
}

CheckResult judge_vlan(std::uint16_t vlan, const VlanSigns& signs) {
    const std::string name = vlan_text(vlan) + ": ";
    if (signs.unicast) {
        return {Verdict::ok, name + "frames arrive"};
    }
    if (signs.other_tag) {
        return {Verdict::failed,
                name + "frames arrive " + (*signs.other_tag == 0 ? "" : "in ") +
                    vlan_text(*signs.other_tag) + ", so the router would drop them",
                "tag the VLAN identically on both switch ports, and check their native VLAN; for a "
                "virtual function, remove the VLAN that its host has set"};
    }
    if (signs.damaged) {
        return {
            Verdict::failed,
            name + "all frames arrive corrupted",
            "try a direct cable; if they are still corrupted, the NIC or its driver is at fault"};
    }
    if (signs.broadcast) {
        return {Verdict::failed,
                name + "broadcasts arrive, but no frame to the receiver's MAC address",
                "remove mac from the receiving port, or set promiscuous = yes; check the port "
                "security of the switch"};
    }
    return {Verdict::failed,
            name + "no frame arrives, although other frames do: " +
                (vlan == 0 ? "the switch carries no untagged frames between the ports"
                           : "the switch does not carry this VLAN, or a NIC filters it"),
            (vlan == 0 ? "give both switch ports the same native VLAN"
                       : "allow VLAN " + std::to_string(vlan) + " on both switch ports") +
                std::string(", or choose the VLANs that both have with --vlan")};
}

// The longest packet that passes, if one of `passes` bytes does and one of `fails` bytes does not.
std::uint16_t search_mtu(const Direction& way, Probe probe, unsigned passes, unsigned fails) {
    constexpr unsigned kSizes = 12;  // in one exchange, since each loss costs a wait
    while (fails - passes > 1) {
        std::vector<Probe> probes;
        const unsigned step = (fails - passes + kSizes - 1) / kSizes;
        for (unsigned bytes = passes + step; bytes < fails; bytes += step) {
            probe.ip_bytes = static_cast<std::uint16_t>(bytes);
            probes.insert(probes.end(), 2, probe);
        }
        const std::vector<Fate> fates = way.cable.exchange(way.from, probes);
        for (std::size_t i = 0; i < probes.size(); ++i) {
            passes = has_passed(probes[i], fates[i]) ? probes[i].ip_bytes : passes;
        }
        fails = std::min(fails, passes + step);
    }
    return static_cast<std::uint16_t>(passes);
}

}  // namespace

std::vector<std::uint16_t> check_network(const Plan& plan, Cable& cable, const Progress& progress) {
    if (!check_links(plan, cable, progress)) {
        return {};
    }
    progress.begin("network", Direction{cable, 0, 0}.name());
    std::array<Contact, 2> contacts = await_contact(plan, cable);
    progress.result(judge_contact(plan, contacts[0], contacts[1]));
    progress.begin("network", Direction{cable, 1, 0}.name());
    progress.result(judge_contact(plan, contacts[1], contacts[0]));
    for (const std::uint16_t vlan : plan.vlans()) {
        for (const Side from : {0U, 1U}) {
            if (contacts[from].any()) {
                progress.begin("vlan", Direction{cable, from, vlan}.name());
                progress.result(judge_vlan(vlan, contacts[from].vlans[vlan]));
            }
        }
    }
    std::vector<std::uint16_t> passing;
    for (const auto& [vlan, signs] : contacts[0].vlans) {
        if (signs.unicast && contacts[1].vlans[vlan].unicast) {
            passing.push_back(vlan);
        }
    }
    return passing;
}

MtuResult check_mtu(const Direction& way, std::uint16_t mtu) {
    const std::string name = vlan_text(way.vlan) + ": ";
    Probe longest = way.unicast();
    longest.ip_bytes = mtu;
    if (!way.passing(longest).empty()) {
        return {{Verdict::ok,
                 name + "packets of " + std::to_string(mtu) + " bytes arrive",
                 {},
                 {{"mtu", mtu}, {"passes", mtu}}},
                mtu};
    }
    const std::vector<Probe> flows = way.passing(way.unicast());
    if (flows.empty()) {
        return {{Verdict::failed,
                 name + "frames have stopped arriving",
                 "read the switch's log; it may have disabled the port"},
                0};
    }
    const std::uint16_t passes = search_mtu(way, flows.front(), kShortestPacket, mtu);
    const bool lacks_tag = way.vlan != 0 && passes + 4 == mtu;
    return {{Verdict::failed,
             name + "packets of " + std::to_string(mtu) + " bytes are lost, and " +
                 std::to_string(passes) + " is the largest size that passes: " +
                 (lacks_tag ? "a switch or a NIC leaves no room for the tag"
                            : "a switch or a NIC has a smaller MTU"),
             "allow frames of " + std::to_string(mtu + (way.vlan == 0 ? 18 : 22)) +
                 " bytes on both switch ports, or set mtu = " + std::to_string(passes),
             {{"mtu", mtu}, {"passes", passes}}},
            passes};
}

}  // namespace posthaste::controlplane::selftest
