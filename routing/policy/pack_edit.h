// SPDX-License-Identifier: BSD-3-Clause
// Takes messages out of a pack. Each function writes a whole new frame, with right lengths and
// checksums; an absent UDP checksum stays absent. Any lcore.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "routing/frame/frame.h"
#include "routing/frame/pack.h"

namespace posthaste::routing {

// Writes the frame in which the record at `record` would have come alone, and returns its length.
// `frame` is the whole pack; `to` has room for it.
[[nodiscard]] std::size_t write_record_alone(const std::uint8_t* frame,
                                             const FrameView& view,
                                             const PackReader& record,
                                             std::uint8_t* to) noexcept;

// Writes the pack without the records at the places `struck`, which ascend. Returns the length of
// its payload; 0: the other records cannot keep their ids. `to` has room for the pack and
// kPackGrowthMax more.
inline constexpr std::size_t kPackGrowthMax = 1'024;
[[nodiscard]] std::uint16_t write_pack_without(const std::uint8_t* frame,
                                               const FrameView& view,
                                               std::span<const std::uint16_t> struck,
                                               std::uint8_t* to) noexcept;

}  // namespace posthaste::routing
