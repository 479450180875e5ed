// SPDX-License-Identifier: BSD-3-Clause
// DPDK for simulated routers. They share one EAL, and each has its own devices, memory and lcores.
#pragma once

namespace posthaste::sim {

// Call it before any process starts.
void start_dpdk();

}  // namespace posthaste::sim
