// SPDX-License-Identifier: BSD-3-Clause
// ControlClock: the router's monotonic time, which workers share, and the wall clock.
#pragma once

#include <cstdint>

#include "dataplane/burst/coarse_clock.h"

namespace posthaste::controlplane {

class ControlClock {
  public:
    // Begins at 0 now. Needs EAL.
    ControlClock();

    [[nodiscard]] std::uint64_t now_ms() const noexcept;
    // Wall clock in milliseconds since 1970, for messages to people.
    [[nodiscard]] std::uint64_t wall_ms() const noexcept;
    // wall_ms() minus now_ms(), both read at the same instant.
    [[nodiscard]] std::uint64_t wall_ahead_ms() const noexcept;

    [[nodiscard]] const dataplane::CoarseClock& coarse() const noexcept { return coarse_; }

  private:
    dataplane::CoarseClock coarse_;
};

}  // namespace posthaste::controlplane
