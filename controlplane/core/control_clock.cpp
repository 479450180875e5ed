// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/core/control_clock.h"

#include <chrono>

#include "controlplane/workers/worker_options.h"
#include "dataplane/burst/tsc.h"

namespace posthaste::controlplane {

ControlClock::ControlClock() : coarse_(start_clock()) {}

std::uint64_t ControlClock::now_ms() const noexcept {
    return coarse_.ms(dataplane::read_tsc());
}

std::uint64_t ControlClock::wall_ms() const noexcept {
    const auto since = std::chrono::system_clock::now().time_since_epoch();
    return static_cast<std::uint64_t>(
        std::chrono::duration_cast<std::chrono::milliseconds>(since).count());
}

std::uint64_t ControlClock::wall_ahead_ms() const noexcept {
    for (;;) {
        const std::uint64_t before_ms = now_ms();
        const std::uint64_t ahead_ms = wall_ms() - before_ms;
        if (now_ms() == before_ms) {
            return ahead_ms;
        }
    }
}

}  // namespace posthaste::controlplane
