// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/memory/memory_guard.h"

#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <new>
#include <vector>

#include "controlplane/memory/machine_memory.h"
#include "controlplane/memory/memory_caps.h"
#include "controlplane/memory/process_memory.h"
#include "controlplane/memory/spare_address_space.h"

namespace posthaste::controlplane {

namespace {

constexpr std::uint64_t kPlenty = std::uint64_t{4} << 30;  // more than any reserve

// The allocation is tried again after it. Any thread may call it.
void handle_failed_new() {
    if (!release_spare()) {
        throw std::bad_alloc();
    }
}

// The limits on this process and the machine's memory, as if the process held the spare.
std::vector<MemoryCap> read_caps_with_spare() {
    std::vector<MemoryCap> caps = read_memory_caps();
    for (MemoryCap& cap : caps) {
        if (cap.counts != MemoryCap::Counts::memory && !holds_spare()) {
            cap.available -= std::min<std::uint64_t>(cap.available, kSpareBytes);
        }
    }
    if (const auto available = read_available("/proc/meminfo")) {
        caps.push_back({.name = "the memory of this machine", .available = *available});
    }
    return caps;
}

}  // namespace

MemoryGuard::MemoryGuard(std::chrono::milliseconds period) : period_(period) {
    keep_spare();
    std::set_new_handler(handle_failed_new);
    for (const MemoryCap& cap : read_memory_caps()) {
        if (cap.counts == MemoryCap::Counts::memory) {
            reserve_ = std::min(reserve_, cap.available / 4);
        }
    }
    thread_ = std::jthread([this](const std::stop_token& stop) { run(stop); });
}

MemoryGuard::~MemoryGuard() {
    thread_.request_stop();
    thread_.join();
    std::set_new_handler(nullptr);
    release_spare();
}

std::string MemoryGuard::cause() const {
    const std::scoped_lock lock(mutex_);
    return cause_;
}

void MemoryGuard::run(const std::stop_token& stop) {
    pthread_setname_np(pthread_self(), "memory");
    std::unique_lock lock(mutex_);
    while (!stop.stop_requested()) {
        lock.unlock();
        measure();
        lock.lock();
        wake_.wait_for(lock, stop, period_, [] { return false; });
    }
}

void MemoryGuard::measure() {
    const std::vector<MemoryCap> caps = read_caps_with_spare();
    const auto least = std::ranges::min_element(caps, {}, &MemoryCap::available);
    if (!low() && (least == caps.end() || least->available >= kPlenty) && keep_spare()) {
        return;
    }
    // Once it is low, more must be free: agents that come and go would cause a report each.
    const std::uint64_t reserve = reserve_ + heap_memory().allocated / kHeapShare;
    const std::uint64_t needed = low() ? reserve + reserve / 4 : reserve;
    const bool enough = (least == caps.end() || least->available >= needed) && keep_spare();
    if (!enough && !low()) {
        release_spare();  // for stacks and new threads, whose mappings nothing can retry
        const std::scoped_lock lock(mutex_);
        cause_ = least == caps.end()
                     ? "memory is low"
                     : "memory is low: " + std::to_string(least->available / kMegabyte) +
                           " MB are left of " + least->name;
    }
    low_.store(!enough, std::memory_order_relaxed);
}

}  // namespace posthaste::controlplane
