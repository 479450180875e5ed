// SPDX-License-Identifier: BSD-3-Clause
// The made-up MAC addresses of the peers of a socket port. local_addresses.h has further ones.
#pragma once

#include "routing/base/address.h"

namespace posthaste::dataplane {

inline constexpr routing::Mac kSocketPeerMac{{0x02, 0, 0, 0, 0, 0x01}};

// Of a router that loses a train which reaches it in one piece, as over a veth. It gets single
// datagrams.
inline constexpr routing::Mac kSocketPeerWithoutGsoMac{{0x02, 0, 0, 0, 0, 0x02}};

}  // namespace posthaste::dataplane
