// SPDX-License-Identifier: BSD-3-Clause
// Checks of what the router leaves to the card: its filters and its verdict on checksums.
#include <string>

#include "controlplane/config/port_addresses.h"
#include "controlplane/ports/multicast.h"
#include "controlplane/selftest/checks.h"

namespace posthaste::controlplane::selftest {
namespace {

constexpr std::uint32_t kSnoopingMs = 200;  // for a switch to act on an MLD report

CheckResult fault(bool is_used, const std::string& text, const std::string& cure) {
    return {is_used ? Verdict::failed : Verdict::warning,
            text + (is_used ? "" : "; the file does not use that"),
            cure};
}

Probe to_vrrp_group(const Direction& way) {
    Probe probe = way.unicast();
    probe.destination = kVrrpGroupMac;
    probe.destination_ip = kVrrpGroup;
    return probe;
}

CheckResult check_broadcast(const Plan& plan, const Direction& way) {
    if (way.passing(way.broadcast()).empty()) {
        return fault(plan.uses_ipv4,
                     "no broadcast arrives, so ARP fails for IPv4 addresses",
                     "turn off the switch's broadcast filter for these ports");
    }
    return {Verdict::ok, "broadcasts arrive, as ARP needs"};
}

CheckResult check_vrrp_group(const Plan& plan, const Direction& way) {
    if (way.passing(to_vrrp_group(way)).empty()) {
        return fault(plan.uses_shared_address,
                     "no frame to 224.0.0.18 arrives, so each router would serve a virtual IP",
                     "let the switch flood this group; trust a virtual function on its host");
    }
    return {Verdict::ok, "frames to the VRRP multicast group arrive"};
}

CheckResult check_discovery_group(const Plan& plan, const Direction& way) {
    Probe probe = way.unicast(routing::Family::ipv6);
    way.cable.join(opposite(way.from), way.vlan, probe.destination_ip);
    way.cable.pause(kSnoopingMs);
    probe.destination_ip = solicited_node_address(probe.destination_ip);
    probe.destination = multicast_mac(probe.destination_ip);
    if (way.passing(probe).empty()) {
        return fault(plan.uses_ipv6,
                     "no frame to a solicited-node group arrives, so neighbour discovery fails "
                     "for IPv6 addresses",
                     "turn off MLD snooping on the switch; trust a virtual function on its host");
    }
    return {Verdict::ok, "frames to an IPv6 neighbour discovery group arrive"};
}

// The switch must first learn that the address has moved to the receiver. Some take a moment.
bool reaches_second_mac(const Direction& way, const routing::Mac& second) {
    constexpr unsigned kTries = 3;
    const Direction back = way.reversed();
    Probe announcement = back.unicast();
    announcement.source = second;
    Probe message = way.unicast();
    message.destination = second;
    for (unsigned tries = 0; tries < kTries; ++tries) {
        static_cast<void>(back.passing(announcement));
        if (!way.passing(message).empty()) {
            return true;
        }
    }
    return false;
}

// Both cards have the second address in their filters, as those of a master and a backup do.
CheckResult check_second_mac(const Plan& plan, const Direction& way) {
    if (!way.receiver().second_mac) {
        return {Verdict::skipped, "a NIC has refused a second MAC address"};
    }
    const routing::Mac& second = *way.receiver().second_mac;
    Probe advertisement = to_vrrp_group(way);
    if (way.passing(advertisement).empty()) {
        advertisement = way.unicast();  // the group has a result of its own
    }
    advertisement.source = second;
    if (way.passing(advertisement).empty()) {
        return fault(plan.uses_shared_address,
                     "no frame from a second MAC address arrives: the sender may not use it, or "
                     "the receiver drops sources that are in its filter, so each router would "
                     "serve a virtual IP",
                     "turn off the switch's port security, and the spoof check of a virtual "
                     "function; if a direct cable fails too, send us this report");
    }
    if (!reaches_second_mac(way, second)) {
        return fault(
            plan.uses_shared_address,
            "no frame to a second MAC address arrives, so agents would not reach a virtual IP",
            "set promiscuous = yes on " + way.receiver().name +
                "; trust a virtual function on its host; let the switch move addresses "
                "between ports");
    }
    return {Verdict::ok, "frames from and to a second MAC address arrive"};
}

bool gets_hint(const Direction& way, const Probe& probe, routing::ChecksumHint hint) {
    bool is_given = false;
    for (const Fate& fate : way.cable.exchange(way.from, way.flows(probe))) {
        is_given = is_given || (fate.copies > 0 && fate.hint == hint);
    }
    return is_given;
}

// Some cards drop a datagram with a wrong checksum, and some give no verdict. Both are harmless.
CheckResult check_checksums(const Plan& plan, const Direction& way) {
    for (const routing::Family family : {routing::Family::ipv4, routing::Family::ipv6}) {
        const bool v6 = family == routing::Family::ipv6;
        const bool is_used = v6 ? plan.uses_ipv6 : plan.uses_ipv4;
        const std::string over = v6 ? " over IPv6" : " over IPv4";
        Probe probe = way.unicast(family);
        if (gets_hint(way, probe, routing::ChecksumHint::bad)) {
            return fault(is_used,
                         "the NIC reports valid UDP checksums as invalid, so the router would drop "
                         "messages" +
                             over,
                         "update the NIC's firmware; until then, set verify_checksum = no");
        }
        probe.wrong_checksum = true;
        if (gets_hint(way, probe, routing::ChecksumHint::good)) {
            return {Verdict::warning,
                    "the NIC reports invalid UDP checksums as valid, so the router would accept "
                    "damaged messages" +
                        over,
                    "update the NIC's firmware, or the hypervisor of a virtual NIC"};
        }
    }
    return {Verdict::ok,
            way.receiver().checks_checksums
                ? "the NIC misreports neither valid nor invalid UDP checksums"
                : "the router verifies UDP checksums itself"};
}

}  // namespace

void check_filters(const Plan& plan, const Direction& way, const Progress& progress) {
    const auto run = [&](const char* name, CheckResult (*check)(const Plan&, const Direction&)) {
        progress.begin(name, way.name());
        progress.result(check(plan, way));
    };
    run("broadcast", check_broadcast);
    run("multicast", check_vrrp_group);
    run("multicast", check_discovery_group);
    run("second-mac", check_second_mac);
    if (plan.config.ports[opposite(way.from)].verify_checksum) {
        run("checksums", check_checksums);
    } else {
        progress.begin("checksums", way.name());
        progress.result({Verdict::skipped, "the receiver has verify_checksum = no"});
    }
}

}  // namespace posthaste::controlplane::selftest
