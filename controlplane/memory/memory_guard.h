// SPDX-License-Identifier: BSD-3-Clause
// MemoryGuard: tells when memory runs out, early enough to refuse registrations.
//
// A thread compares what is left, of the machine and of the limits on this process, with a reserve.
// The reserve covers the largest table that grows at once. The spare address space is released
// once memory is low, or when an allocation fails before that, which is then tried again.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>

namespace posthaste::controlplane {

class MemoryGuard {
  public:
    static constexpr std::uint64_t kReserve = 64
                                              << 20;  // or a quarter of what was left at the start
    static constexpr std::uint64_t kHeapShare = 8;    // and this part of the heap
    static constexpr std::chrono::milliseconds kPeriod{100};      // between two measurements
    static constexpr std::chrono::milliseconds kLongPeriod{500};  // for a router that should sleep

    // One object at a time: it replaces the process's handler for failed allocations.
    explicit MemoryGuard(std::chrono::milliseconds period = kPeriod);
    ~MemoryGuard();
    MemoryGuard(const MemoryGuard&) = delete;
    MemoryGuard& operator=(const MemoryGuard&) = delete;

    [[nodiscard]] bool low() const noexcept { return low_.load(std::memory_order_relaxed); }

    // Text for the sender of a refused request; empty: there is enough memory.
    [[nodiscard]] std::string_view refusal() const noexcept {
        return low() ? "this router has no memory for more agents" : "";
    }

    // What is low, how much is left, and what helps.
    [[nodiscard]] std::string cause() const;

  private:
    void run(const std::stop_token& stop);
    void measure();

    const std::chrono::milliseconds period_;
    std::uint64_t reserve_ = kReserve;
    std::atomic<bool> low_{false};
    mutable std::mutex mutex_;
    std::condition_variable_any wake_;
    std::string cause_;    // under mutex_
    std::jthread thread_;  // last member: its thread ends before the others are destroyed
};

}  // namespace posthaste::controlplane
