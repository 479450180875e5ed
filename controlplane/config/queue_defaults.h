// SPDX-License-Identifier: BSD-3-Clause
// Numbers that depend on the cores and ports: `auto` workers and queues, larger rings for NICs, and
// for an af_xdp port all queues of its interface on this machine.
#pragma once

#include "controlplane/config/config.h"

namespace posthaste::controlplane {

class Findings;

// Resolves `workers = auto`, and decides whether unset `workers` and `queues` mean auto. Other
// defaults depend on the result. `findings` tells which keys the file has.
void apply_auto_workers(Config& config, const Findings& findings);

// Resolves `queues = auto`. Changes nothing else if the file fixes the memory, since each queue
// needs buffers.
void apply_queue_defaults(Config& config, const Findings& findings);

// For a reload: a port whose interface is gone at the moment keeps its queues.
void keep_queues_of_absent_interfaces(const Config& running, Config& next);

}  // namespace posthaste::controlplane
