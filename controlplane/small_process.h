// SPDX-License-Identifier: BSD-3-Clause
// What a process leaves out if all its ports are sockets: DPDK's drivers, and transparent hugepages
// on its heap. Together they would take a third of its memory.
#pragma once

#include "controlplane/config/config.h"

namespace posthaste::controlplane {

// Call it before EAL starts. It does nothing for a router with another port.
void keep_process_small(const Config& config);
// A part of that: EAL will load no drivers but those that socket ports need.
void load_only_socket_drivers();

}  // namespace posthaste::controlplane
