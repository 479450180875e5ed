// SPDX-License-Identifier: BSD-3-Clause
// What a port says on its link about its own addresses. Pure.
#pragma once

#include <vector>

#include "controlplane/neighbours/neighbour_frames.h"
#include "controlplane/neighbours/neighbour_port.h"

namespace posthaste::controlplane {

// A host with one of the port's addresses answers its probe (RFC 5227, 2.1.1; RFC 4862, 5.4), and
// the conflict is reported.
[[nodiscard]] std::vector<FrameBytes> address_probes(const NeighbourPort& port);

// MLD reports for the groups of the port's IPv6 addresses, and for that of VRRP.
[[nodiscard]] std::vector<FrameBytes> group_reports(const NeighbourPort& port);

}  // namespace posthaste::controlplane
