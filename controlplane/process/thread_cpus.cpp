// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/process/thread_cpus.h"

#include <pthread.h>
#include <sched.h>

#include <algorithm>
#include <fstream>

namespace posthaste::controlplane {

HelperCpus helper_cpus(std::vector<unsigned> available,
                       const std::vector<unsigned>& lcore_cpus,
                       const std::filesystem::path& root) {
    std::ifstream isolated(root / "sys/devices/system/cpu/isolated");  // such as "2-3,6"
    for (unsigned first = 0; isolated >> first; isolated.ignore()) {
        unsigned last = first;
        if (isolated.peek() == '-') {
            isolated.ignore() >> last;
        }
        std::erase_if(available, [=](unsigned cpu) { return first <= cpu && cpu <= last; });
    }
    std::vector<unsigned> spare = available;
    std::erase_if(spare, [&](unsigned cpu) { return std::ranges::count(lcore_cpus, cpu) > 0; });
    return {.spare = spare, .startup = spare.empty() ? available : spare};
}

void run_on_cpus(const std::vector<unsigned>& cpus) {
    if (cpus.empty()) {
        return;
    }
    cpu_set_t set;
    CPU_ZERO(&set);
    for (const unsigned cpu : cpus) {
        CPU_SET(cpu, &set);
    }
    pthread_setaffinity_np(pthread_self(), sizeof set, &set);
}

}  // namespace posthaste::controlplane
