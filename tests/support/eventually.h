// SPDX-License-Identifier: BSD-3-Clause
// Waiting in tests for what gives no event of its own: a link, another process's frame.
#pragma once

#include <poll.h>

#include <chrono>

namespace posthaste::support {

// The limit of every wait in a test. It only catches a hang. A test that judges real time, or races
// against a real timer, has a name that ends in `_in_time`.
inline constexpr int kHangLimitMs = 60'000;
inline constexpr std::chrono::milliseconds kHangLimit{kHangLimitMs};

// Asks until `condition` holds, or gives up after kHangLimit. What `condition` does besides (poll a
// queue, drive a state machine) happens every few milliseconds.
template <typename Condition>
bool eventually(Condition condition) {
    const auto deadline = std::chrono::steady_clock::now() + kHangLimit;
    while (!condition()) {
        if (std::chrono::steady_clock::now() > deadline) {
            return false;
        }
        ::poll(nullptr, 0, 2);
    }
    return true;
}

}  // namespace posthaste::support
