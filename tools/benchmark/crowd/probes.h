// SPDX-License-Identifier: BSD-3-Clause
// Probes: counts the messages of one kind that show whether the router forwards.
#pragma once

#include <algorithm>
#include <cstdint>

namespace posthaste::tools::crowd {

class Probes {
  public:
    // Counts anew. Probes that are on their way do not count.
    void restart(std::uint64_t now) {
        first_ = next_;
        arrived_ = longest_gap_ = 0;
        arrived_at_ = now;
    }

    // The message id for the next probe.
    [[nodiscard]] std::uint64_t send() { return next_++; }

    void arrive(std::uint64_t number, std::uint64_t now) {
        if (number >= first_) {
            ++arrived_;
            longest_gap_ = longest_gap(now);
            arrived_at_ = now;
        }
    }

    [[nodiscard]] std::uint64_t sent() const { return next_ - first_; }

    [[nodiscard]] std::uint64_t arrived() const { return arrived_; }

    // Between two arrivals, or from the last one until `now`.
    [[nodiscard]] std::uint64_t longest_gap(std::uint64_t now) const {
        return std::max(longest_gap_, now - std::min(now, arrived_at_));
    }

  private:
    std::uint64_t first_ = 1;
    std::uint64_t next_ = 1;
    std::uint64_t arrived_ = 0;
    std::uint64_t arrived_at_ = 0;
    std::uint64_t longest_gap_ = 0;
};

}  // namespace posthaste::tools::crowd
