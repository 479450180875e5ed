// SPDX-License-Identifier: BSD-3-Clause
// Selects the CPUs of the threads that are not lcores: the spare threads and the store's thread.
#pragma once

#include <filesystem>
#include <vector>

namespace posthaste::controlplane {

// Neither list has a CPU that the kernel option isolcpus names. Such a CPU is reserved even if no
// lcore uses it, for example because it is the other hardware thread of a worker's core.
struct HelperCpus {
    std::vector<unsigned> spare{};    // no lcore uses them
    std::vector<unsigned> startup{};  // for work that ends before the workers start
};

// `available`: the affinity mask of the process before EAL started. Reads sys/ below `root`.
[[nodiscard]] HelperCpus helper_cpus(std::vector<unsigned> available,
                                     const std::vector<unsigned>& lcore_cpus,
                                     const std::filesystem::path& root = "/");

// Sets the affinity of the calling thread. It stays unchanged if `cpus` is empty or if the system
// refuses.
void run_on_cpus(const std::vector<unsigned>& cpus);

}  // namespace posthaste::controlplane
