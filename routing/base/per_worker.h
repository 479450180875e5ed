// SPDX-License-Identifier: BSD-3-Clause
// PerWorker: one value for each worker, in separate cache lines, for objects that all workers use.
#pragma once

#include <array>
#include <cstdint>

namespace posthaste::routing {

inline constexpr unsigned kWorkerSlots = 256;

template <typename T>
class PerWorker {
  public:
    [[nodiscard]] T& operator[](unsigned worker) noexcept {
        return slots_[worker % kWorkerSlots].value;
    }

    // Adds up `count_of(value)` over all workers.
    template <typename CountOf>
    [[nodiscard]] std::uint64_t sum(const CountOf& count_of) const noexcept {
        std::uint64_t total = 0;
        for (const Slot& slot : slots_) {
            total += count_of(slot.value);
        }
        return total;
    }

  private:
    struct alignas(64) Slot {
        T value;
    };

    std::array<Slot, kWorkerSlots> slots_{};
};

}  // namespace posthaste::routing
