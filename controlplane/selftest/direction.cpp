// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/selftest/direction.h"

namespace posthaste::controlplane::selftest {

Probe Direction::unicast(routing::Family family) const {
    return {.source = sender().mac,
            .destination = receiver().mac,
            .vlan = vlan,
            .source_ip = test_address(family, from),
            .destination_ip = test_address(family, opposite(from))};
}

Probe Direction::broadcast() const {
    Probe probe = unicast();
    probe.destination.bytes.fill(0xff);
    return probe;
}

std::vector<Probe> Direction::flows(const Probe& probe, unsigned count) const {
    std::vector<Probe> probes(count, probe);
    for (unsigned i = 0; i < count; ++i) {
        probes[i].flow = static_cast<std::uint16_t>(i);
        probes[i].tx_queue = static_cast<std::uint16_t>(i % sender().tx_queues);
    }
    return probes;
}

std::vector<Probe> Direction::passing(const Probe& probe) const {
    const std::vector<Probe> probes = flows(probe);
    const std::vector<Fate> fates = cable.exchange(from, probes);
    std::vector<Probe> passed;
    for (std::size_t i = 0; i < probes.size(); ++i) {
        if (has_passed(probes[i], fates[i])) {
            passed.push_back(probes[i]);
        }
    }
    return passed;
}

}  // namespace posthaste::controlplane::selftest
