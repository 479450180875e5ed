// SPDX-License-Identifier: BSD-3-Clause
// Backoff: when to connect again to a router after a failure. The delay doubles each time. A
// random part of up to half of it is subtracted, so that routers that lost each other together
// do not connect at the same moment. Pure.
#pragma once

#include <algorithm>
#include <cstdint>

namespace posthaste::controlplane {

class Backoff {
  public:
    static constexpr std::uint64_t kFirstMs = 100;
    static constexpr std::uint64_t kLastMs = 5'000;
    static constexpr std::uint64_t kRefusedFirstMs = 1'000;  // after one side has refused the other
    static constexpr std::uint64_t kRefusedLastMs = 60'000;

    [[nodiscard]] std::uint64_t due_ms() const noexcept { return due_ms_; }

    void failed(std::uint64_t now_ms, std::uint64_t random) {
        wait(now_ms, grown(kFirstMs, failures_++, kLastMs), random);
    }

    void refused(std::uint64_t now_ms, std::uint64_t random) {
        wait(now_ms, grown(kRefusedFirstMs, refusals_++, kRefusedLastMs), random);
    }

    void postpone(std::uint64_t until_ms) noexcept { due_ms_ = std::max(due_ms_, until_ms); }

    // After a success the next failure counts as the first.
    void succeeded() { *this = {}; }

  private:
    [[nodiscard]] static std::uint64_t grown(std::uint64_t first,
                                             unsigned times,
                                             std::uint64_t last) {
        return std::min(first << std::min(times, 16U), last);
    }

    void wait(std::uint64_t now_ms, std::uint64_t delay_ms, std::uint64_t random) {
        due_ms_ = now_ms + delay_ms - random % (delay_ms / 2 + 1);
    }

    std::uint64_t due_ms_ = 0;
    unsigned failures_ = 0;
    unsigned refusals_ = 0;
};

}  // namespace posthaste::controlplane
