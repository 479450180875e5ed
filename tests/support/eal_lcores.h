// SPDX-License-Identifier: BSD-3-Clause
// The --lcores argument of test programs. EAL refuses a CPU that is absent or outside the cpuset.
#pragma once

#include <sched.h>

#include <string>

namespace posthaste::support {

// The lcores share the first `lcores` CPUs that this process may use, or all if it has fewer.
inline std::string lcores_argument(int lcores) {
    cpu_set_t allowed{};
    sched_getaffinity(0, sizeof allowed, &allowed);
    std::string cpus;
    for (int cpu = 0, taken = 0; cpu < CPU_SETSIZE && taken < lcores; ++cpu) {
        if (CPU_ISSET(cpu, &allowed)) {
            cpus += (taken++ == 0 ? "" : ",") + std::to_string(cpu);
        }
    }
    return "--lcores=(0-" + std::to_string(lcores - 1) + ")@(" + cpus + ")";
}

}  // namespace posthaste::support
