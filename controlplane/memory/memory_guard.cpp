// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/memory/memory_guard.h"

#include <pthread.h>
#include <sys/mman.h>

#include <algorithm>
#include <chrono>
#include <new>
#include <vector>

#include "controlplane/memory/machine_memory.h"
#include "controlplane/memory/memory_caps.h"
#include "controlplane/memory/process_memory.h"

namespace posthaste::controlplane {

namespace {

constexpr std::uint64_t kPlenty = std::uint64_t{4} << 30;  // more than any reserve

// Address space that nothing uses. It takes no physical memory.
std::atomic<void*> spare{nullptr};

bool keep_spare() {
    if (spare.load() != nullptr) {
        return true;
    }
    void* const kept = mmap(nullptr,
                            MemoryGuard::kReserve,
                            PROT_READ | PROT_WRITE,
                            MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE,
                            -1,
                            0);
    spare.store(kept == MAP_FAILED ? nullptr : kept);
    return kept != MAP_FAILED;
}

// The allocation is tried again after it. Any thread may call it.
void release_spare() {
    void* const kept = spare.exchange(nullptr);
    if (kept == nullptr) {
        throw std::bad_alloc();
    }
    munmap(kept, MemoryGuard::kReserve);
}

}  // namespace

MemoryGuard::MemoryGuard(std::chrono::milliseconds period) : period_(period) {
    keep_spare();
    std::set_new_handler(release_spare);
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
    if (void* const kept = spare.exchange(nullptr); kept != nullptr) {
        munmap(kept, kReserve);
    }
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
    std::vector<MemoryCap> caps = read_memory_caps();
    if (const auto available = read_available("/proc/meminfo")) {
        caps.push_back({.name = "the memory of this machine", .available = *available});
    }
    const auto least = std::ranges::min_element(caps, {}, &MemoryCap::available);
    if (!low() && (least == caps.end() || least->available >= kPlenty) && keep_spare()) {
        return;
    }
    // Once it is low, more must be free: agents that come and go would cause a report each.
    const std::uint64_t reserve = reserve_ + heap_memory().allocated / kHeapShare;
    const std::uint64_t needed = low() ? reserve + reserve / 4 : reserve;
    const bool enough = (least == caps.end() || least->available >= needed) && keep_spare();
    if (!enough && !low()) {
        const std::scoped_lock lock(mutex_);
        cause_ = least == caps.end()
                     ? "memory is low"
                     : "memory is low: " + std::to_string(least->available / kMegabyte) +
                           " MB are left of " + least->name;
    }
    low_.store(!enough, std::memory_order_relaxed);
}

}  // namespace posthaste::controlplane
