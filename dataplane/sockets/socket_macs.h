// SPDX-License-Identifier: BSD-3-Clause
// The synthetic MAC addresses of a socket port's peers. local_addresses.h generates further MAC
// addresses, which encode a local IP address.
#pragma once

#include "routing/base/address.h"

namespace posthaste::dataplane {

inline constexpr routing::Mac kSocketPeerMac{{0x02, 0, 0, 0, 0, 0x01}};

// The synthetic MAC address that marks a peer router as unable to receive an unsegmented GSO batch,
// which a veth would deliver. Datagrams to that router are sent one by one.
inline constexpr routing::Mac kSocketPeerWithoutGsoMac{{0x02, 0, 0, 0, 0, 0x02}};

}  // namespace posthaste::dataplane
