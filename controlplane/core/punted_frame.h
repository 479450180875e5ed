// SPDX-License-Identifier: BSD-3-Clause
// Functions on frames that lcores have punted to the control thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "controlplane/core/held_frame.h"
#include "routing/frame/frame.h"

struct rte_mbuf;

namespace posthaste::controlplane {

[[nodiscard]] std::span<std::uint8_t> first_segment(rte_mbuf* frame);
// Of all segments.
[[nodiscard]] std::uint32_t frame_length(const rte_mbuf* frame);

// Stores in the mbuf which worker punted the frame. The frame returns to that worker, so that
// the frames of a conversation stay in order.
void note_worker(rte_mbuf* frame, unsigned worker);
[[nodiscard]] unsigned worker_of(const rte_mbuf* frame);

// A punted frame that waits from now on.
[[nodiscard]] HeldFrame held_frame(rte_mbuf* frame, std::uint16_t ingress, std::uint64_t now_ms);
[[nodiscard]] rte_mbuf* mbuf_of(const HeldFrame& held);

// The header of a frame that the lcore has parsed; null if it is invalid, which should not
// happen.
[[nodiscard]] routing::WireHeader* header_of(rte_mbuf* frame,
                                             const routing::PortRules& rules,
                                             routing::FrameView& view);

// Subtracts the waiting time from the frame's lifetime and updates the UDP checksum. False: the
// lifetime has ended.
[[nodiscard]] bool shorten_lifetime(rte_mbuf* frame,
                                    const routing::FrameView& view,
                                    routing::WireHeader& header,
                                    std::uint64_t waited_ms);

// Removes all segments but the first, which holds an answer of `bytes` bytes.
void keep_first_segment(rte_mbuf* frame, std::size_t bytes);

}  // namespace posthaste::controlplane
