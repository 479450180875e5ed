// SPDX-License-Identifier: BSD-3-Clause
// The mark of a frame on the first half of a detour. Pure functions; any thread.
//
// The mark adds no bytes, so every message that fits the direct path fits the detour. The frame
// gets another type, and its payload length is replaced by a label: the UDP length says the same.
// The label tells the router in between where the frame goes. That router removes the mark, and
// sends the frame on a direct path only.
#pragma once

#include <cstdint>
#include <string_view>

#include "routing/frame/message.h"

namespace posthaste::routing {

inline constexpr std::uint16_t kNoDetour = 0xffff;  // no label has this value

// This router's label for the one in a slot. It has bits of the name, so that a label from before
// a restart seldom leads to another router.
[[nodiscard]] std::uint16_t detour_label(std::uint16_t router, std::string_view name) noexcept;

[[nodiscard]] constexpr std::uint16_t router_of_label(std::uint16_t label) noexcept {
    return label & 0x3ff;
}

[[nodiscard]] inline bool has_detour_mark(const WireHeader& header) noexcept {
    return header.type == static_cast<std::uint8_t>(Type::detour_message) ||
           header.type == static_cast<std::uint8_t>(Type::detour_error);
}

// `message` is the header of a message or an error, with its UDP header before it. Both functions
// update the UDP checksum.
void mark_for_detour(std::uint8_t* message, std::uint16_t label) noexcept;
// Returns the label.
[[nodiscard]] std::uint16_t remove_detour_mark(std::uint8_t* message,
                                               std::uint16_t payload_bytes) noexcept;

}  // namespace posthaste::routing
