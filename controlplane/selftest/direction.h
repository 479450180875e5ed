// SPDX-License-Identifier: BSD-3-Clause
// Direction: one port sends and the other receives. Makes the probes for that, and sends them.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "controlplane/selftest/cable.h"

namespace posthaste::controlplane::selftest {

// Whether the router would accept what has arrived of the probe.
[[nodiscard]] inline bool has_passed(const Probe& probe, const Fate& fate) {
    return fate.copies > 0 && fate.intact && fate.vlan == probe.vlan;
}

// "VLAN 7" or "untagged".
[[nodiscard]] inline std::string vlan_text(std::uint16_t vlan) {
    return vlan == 0 ? "untagged" : "VLAN " + std::to_string(vlan);
}

struct Direction {
    Cable& cable;
    Side from;
    std::uint16_t vlan;  // of its probes

    [[nodiscard]] const CableEnd& sender() const { return cable.end(from); }

    [[nodiscard]] const CableEnd& receiver() const { return cable.end(opposite(from)); }

    [[nodiscard]] std::string name() const { return sender().name + " > " + receiver().name; }

    [[nodiscard]] Direction reversed() const { return {cable, opposite(from), vlan}; }

    [[nodiscard]] Probe unicast(routing::Family family = routing::Family::ipv4) const;
    [[nodiscard]] Probe broadcast() const;
    // Copies of the probe, each a flow of its own, over all transmit queues.
    [[nodiscard]] std::vector<Probe> flows(const Probe& probe, unsigned count = 16) const;
    // Those of flows() that pass. A dead queue does not take them all, so it is not blamed on a
    // filter.
    [[nodiscard]] std::vector<Probe> passing(const Probe& probe) const;
};

}  // namespace posthaste::controlplane::selftest
