// SPDX-License-Identifier: BSD-3-Clause
// The checks of the selftest. They use only a Cable, so tests run them on a model.
#pragma once

#include <cstdint>
#include <vector>

#include "controlplane/selftest/direction.h"
#include "controlplane/selftest/plan.h"
#include "controlplane/selftest/result.h"

namespace posthaste::controlplane::selftest {

// Runs all checks in their order. One that needs what has failed is skipped.
void run_checks(const Plan& plan, Cable& cable, const Progress& progress);

// network_checks.cpp

// Checks the links, the network and each VLAN. Returns the VLANs that pass in both directions,
// with 0 for untagged frames, even if the plan has no untagged network.
[[nodiscard]] std::vector<std::uint16_t> check_network(const Plan& plan,
                                                       Cable& cable,
                                                       const Progress& progress);

struct MtuResult {
    CheckResult result;
    std::uint16_t passes = 0;  // the longest IP packet that does
};

[[nodiscard]] MtuResult check_mtu(const Direction& way, std::uint16_t mtu);

// queue_checks.cpp

// Checks each transmit queue, each receive queue, and that each frame arrives once and intact.
// False: frames are lost without load.
bool check_queues(const Direction& way, routing::Family family, const Progress& progress);

// filter_checks.cpp

// Checks broadcast, multicast, the MAC address of a shared address, and checksums.
void check_filters(const Plan& plan, const Direction& way, const Progress& progress);

// load_checks.cpp

[[nodiscard]] CheckResult check_loss_counter(const Direction& way);
// Searches the highest rate without loss, for at most `ms` of sending.
[[nodiscard]] CheckResult check_rate(const Direction& way,
                                     std::uint16_t ip_bytes,
                                     std::uint32_t ms);

}  // namespace posthaste::controlplane::selftest
