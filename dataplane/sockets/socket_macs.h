// SPDX-License-Identifier: BSD-3-Clause
// The synthetic MAC addresses of a socket port's peers. local_addresses.h generates further MAC
// addresses, which encode a local IP address.
#pragma once

#include "routing/base/address.h"

namespace posthaste::dataplane {

inline constexpr routing::Mac kSocketPeerMac{{0x02, 0, 0, 0, 0, 0x01}};

// The MAC address of a peer router that would lose a GSO batch arriving unsegmented, as over a
// veth. Such a router is sent single datagrams.
inline constexpr routing::Mac kSocketPeerWithoutGsoMac{{0x02, 0, 0, 0, 0, 0x02}};

}  // namespace posthaste::dataplane
