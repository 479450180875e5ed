// SPDX-License-Identifier: BSD-3-Clause
// A mark for frames that wait in great numbers although their queue has room.
#pragma once

#include <rte_mbuf_core.h>

#include <cstdint>

namespace posthaste::dataplane {

// In `ol_flags` of a received frame: the kernel's queue was less than half full when the frame left
// it, so the frame is not shed. No port turns LRO on, so no driver sets this bit.
inline constexpr std::uint64_t kQueueHasRoom = RTE_MBUF_F_RX_LRO;

}  // namespace posthaste::dataplane
