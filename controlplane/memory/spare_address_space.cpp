// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/memory/spare_address_space.h"

#include <sys/mman.h>

#include <cstdint>
#include <mutex>
#include <utility>

namespace posthaste::controlplane {

namespace {

std::mutex spare_mutex;
void* spare = MAP_FAILED;    // under spare_mutex
std::uint64_t releases = 0;  // under spare_mutex

}  // namespace

bool keep_spare() {
    const std::scoped_lock lock(spare_mutex);
    if (spare == MAP_FAILED) {
        spare = mmap(nullptr,
                     kSpareBytes,
                     PROT_READ | PROT_WRITE,
                     MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE,
                     -1,
                     0);
    }
    return spare != MAP_FAILED;
}

bool holds_spare() {
    const std::scoped_lock lock(spare_mutex);
    return spare != MAP_FAILED;
}

bool release_spare() {
    thread_local std::uint64_t releases_seen = 0;
    const std::scoped_lock lock(spare_mutex);
    if (spare != MAP_FAILED) {
        munmap(std::exchange(spare, MAP_FAILED), kSpareBytes);
        ++releases;
    }
    return std::exchange(releases_seen, releases) != releases;
}

}  // namespace posthaste::controlplane
