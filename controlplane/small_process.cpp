// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/small_process.h"

#include <dirent.h>
#include <dlfcn.h>
#include <fcntl.h>
#include <rte_build_config.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <atomic>
#include <cstring>
#include <filesystem>
#include <string_view>
#include <system_error>

#include "controlplane/config/socket_defaults.h"

namespace {

std::atomic<bool> hides_drivers = false;

bool load_driver(std::string_view library) {
    std::error_code error;
    for (const auto& entry : std::filesystem::directory_iterator(RTE_EAL_PMD_PATH, error)) {
        if (entry.path().filename().string().starts_with(library)) {
            return dlopen(entry.path().c_str(), RTLD_NOW) != nullptr;
        }
    }
    return false;
}

}  // namespace

// EAL takes a CPU without the file core_id for absent (eal_cpu_detected), and gVisor has none. So
// the CPU's folder stands for that file.
extern "C" int access(const char* path, int mode) noexcept {
    constexpr std::string_view kFile = "/topology/core_id";
    const std::string_view name = path;
    if (name.starts_with("/sys/devices/system/cpu/") && name.ends_with(kFile) &&
        faccessat(AT_FDCWD, "/sys/devices/system/cpu/cpu0/topology/core_id", F_OK, 0) != 0) {
        return faccessat(
            AT_FDCWD, std::string(name.substr(0, name.size() - kFile.size())).c_str(), mode, 0);
    }
    return faccessat(AT_FDCWD, path, mode, 0);
}

// EAL loads every library in its folder of drivers, and has no option against that
// (eal_plugins_init). This function takes the place of the C library's for the whole program, and
// shows EAL a folder without libraries instead.
extern "C" DIR* opendir(const char* path) {
    const bool is_hidden = hides_drivers && std::strcmp(path, RTE_EAL_PMD_PATH) == 0;
    const int fd =
        open(is_hidden ? "/proc/self/fd" : path, O_RDONLY | O_DIRECTORY | O_NONBLOCK | O_CLOEXEC);
    DIR* const folder = fd < 0 ? nullptr : fdopendir(fd);
    if (fd >= 0 && folder == nullptr) {
        close(fd);
    }
    return folder;
}

namespace posthaste::controlplane {

// Pools need the first driver, socket ports the second.
void load_only_socket_drivers() {
    hides_drivers = load_driver("librte_mempool_ring.so") && load_driver("librte_net_null.so");
}

void keep_process_small(const Config& config) {
    if (!has_only_sockets(config)) {
        return;
    }
    if (!config.eal.hugepages) {
        prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0);
    }
    if (config.eal.extra.empty()) {  // it may name a device
        load_only_socket_drivers();
    }
}

}  // namespace posthaste::controlplane
