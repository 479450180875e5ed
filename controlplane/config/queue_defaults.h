// SPDX-License-Identifier: BSD-3-Clause
// Defaults of receive queues that depend on the ports: larger rings for NICs, and for an af_xdp
// port all queues of its interface on this machine.
#pragma once

#include "controlplane/config/config.h"

namespace posthaste::controlplane {

class Findings;

// Changes nothing if the file fixes the memory, since each queue needs buffers. `findings` tells
// which keys the file has.
void apply_queue_defaults(Config& config, const Findings& findings);

// For a reload: a port whose interface is gone at the moment keeps its queues.
void keep_queues_of_absent_interfaces(const Config& running, Config& next);

}  // namespace posthaste::controlplane
