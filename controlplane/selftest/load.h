// SPDX-License-Identifier: BSD-3-Clause
// run_load: sends frames at a rate and counts those that arrive, on the lcores of the workers. Each
// lcore uses the queues that its worker would.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <vector>

#include "controlplane/selftest/cable.h"
#include "controlplane/selftest/device.h"

namespace posthaste::controlplane::selftest {

struct LoadOrder {
    const Device& sender;
    const Device& receiver;
    std::span<const std::vector<std::uint8_t>> frames;  // sent in turn
    std::uint64_t batch;                                // of their stamps
    std::uint64_t frames_per_second;                    // 0: no limit
    std::uint32_t ms;
};

// Sends up to `count` of the frames in turn, from number `first` on. Returns how many the queue
// took.
[[nodiscard]] unsigned send_frames(const Device& device,
                                   std::uint16_t queue,
                                   std::span<const std::vector<std::uint8_t>> frames,
                                   std::uint64_t first,
                                   unsigned count) noexcept;

// Empties a receive queue. Returns the number of frames of this batch.
[[nodiscard]] unsigned count_frames(const Device& device,
                                    std::uint16_t queue,
                                    std::uint64_t batch) noexcept;

// Calls `wait` until the lcores have ended; it returns false to end them early. Frames may still
// be on their way afterwards.
[[nodiscard]] Flood run_load(const LoadOrder& order, const std::function<bool()>& wait);

}  // namespace posthaste::controlplane::selftest
