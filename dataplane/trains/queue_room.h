// SPDX-License-Identifier: BSD-3-Clause
// An mbuf flag that exempts frames from load shedding while their kernel queue has room.
#pragma once

#include <rte_mbuf_core.h>

#include <cstdint>

namespace posthaste::dataplane {

// In `ol_flags` of a received frame: the kernel's queue was not overloaded when the frame left it,
// so the frame is not shed. This reuses the LRO bit: no port turns LRO on, so no driver sets it.
inline constexpr std::uint64_t kQueueHasRoom = RTE_MBUF_F_RX_LRO;

// Detects lasting overload: a queue is over half full, although half of its capacity was read since
// it was last empty. A single burst of traffic that fits into the queue cannot cause that.
[[nodiscard]] constexpr bool stays_half_full(std::uint64_t waiting,
                                             std::uint64_t read,
                                             std::uint64_t capacity) noexcept {
    return waiting > capacity / 2 && read > capacity / 2;
}

}  // namespace posthaste::dataplane
