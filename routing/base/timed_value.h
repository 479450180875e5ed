// SPDX-License-Identifier: BSD-3-Clause
// TimedValue: a number and the time of its last change, in one word that any thread may update.
//
// Time is an argument, in milliseconds, and is stored modulo 2^29 (six days). Each thread reads the
// clock itself, so its time may be slightly behind the stored one. No time has passed in that case.
// Copying is not thread-safe.
#pragma once

#include <atomic>
#include <cstdint>

namespace posthaste::routing {

class TimedValue {
  public:
    static constexpr std::uint64_t kValueMax = (std::uint64_t{1} << 35) - 2;

    struct Reading {
        std::uint64_t word = 0;
        std::uint64_t value = 0;
        std::uint32_t elapsed_ms = 0;  // since the last change
        std::uint32_t now_ms = 0;      // never before the last change

        [[nodiscard]] bool is_set() const noexcept { return word != 0; }
    };

    [[nodiscard]] Reading read(std::uint32_t now_ms) const noexcept {
        const std::uint64_t word =
            std::atomic_ref<std::uint64_t>(word_).load(std::memory_order_relaxed);
        if (word == 0) {
            return {.now_ms = now_ms};
        }
        const auto changed_ms = static_cast<std::uint32_t>(word);
        const std::uint32_t difference = (now_ms - changed_ms) & kTimeMask;
        const std::uint32_t elapsed_ms = difference > kTimeMask - kLagMaxMs ? 0 : difference;
        return {word, (word >> kTimeBits) - 1, elapsed_ms, changed_ms + elapsed_ms};
    }

    // False: another thread has changed the value since `seen`.
    [[nodiscard]] bool replace(Reading seen, std::uint64_t value) noexcept {
        const std::uint64_t word = (value + 1) << kTimeBits | (seen.now_ms & kTimeMask);
        return word == seen.word || std::atomic_ref<std::uint64_t>(word_).compare_exchange_strong(
                                        seen.word, word, std::memory_order_relaxed);
    }

  private:
    static constexpr unsigned kTimeBits = 29;
    static constexpr std::uint32_t kTimeMask = (1U << kTimeBits) - 1;
    static constexpr std::uint32_t kLagMaxMs = 2'000;

    mutable std::uint64_t word_ = 0;  // 0: never set
};

}  // namespace posthaste::routing
