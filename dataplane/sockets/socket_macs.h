// SPDX-License-Identifier: BSD-3-Clause
// The synthetic MAC addresses of a socket port's peers. local_addresses.h generates others.
#pragma once

#include "routing/base/address.h"

namespace posthaste::dataplane {

inline constexpr routing::Mac kSocketPeerMac{{0x02, 0, 0, 0, 0, 0x01}};

// Marks a router that would lose a GSO batch arriving in one piece, as over a veth. It gets single
// datagrams.
inline constexpr routing::Mac kSocketPeerWithoutGsoMac{{0x02, 0, 0, 0, 0, 0x02}};

}  // namespace posthaste::dataplane
