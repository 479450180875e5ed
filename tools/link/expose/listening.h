// SPDX-License-Identifier: BSD-3-Clause
// Asks the kernel whether a server listens. A connection would disturb some servers: iperf3 takes
// it for a test, and others log it or serve only one.
#pragma once

#include "tools/daemon/address.h"

namespace posthaste::link {

// The address is one of this host, in this network namespace.
[[nodiscard]] bool is_own_address(const SocketAddress& address);

// False also for an address of another host, and if the kernel does not tell.
[[nodiscard]] bool has_listener(const SocketAddress& address);

}  // namespace posthaste::link
