// SPDX-License-Identifier: BSD-3-Clause
// Which frames open a way back, and which may take it (configs/access.md#the-way-back). Pure
// functions.
#pragma once

#include <cstdint>

#include "routing/frame/answer_flags.h"
#include "routing/frame/message.h"

namespace posthaste::routing::way_back {

// See routing/agent-protocol.md.
inline constexpr std::uint16_t kPacked = 32;
inline constexpr std::uint16_t kAcknowledge = 64;
inline constexpr std::uint16_t kReport = 128;
inline constexpr std::uint16_t kPart = 32'768;
inline constexpr std::uint8_t kFailure = 0x07;
inline constexpr std::uint8_t kInform = 0x08;
inline constexpr std::uint8_t kRequest = 0x13;

// One message to an agent's id: no pack, whose records may be anything, and no frame of a feed.
[[nodiscard]] inline bool is_single(const WireHeader& header) noexcept {
    const std::uint16_t flags = header.flags;
    return header.addressing_strategy == 0 && (flags & kPacked) == 0 &&
           (flags & (kPart | kAcknowledge)) != kPart;
}

// A report, an answer, a part or a probe. A client library gives none of them to its program,
// unless a request waits for it.
[[nodiscard]] inline bool is_answer(const WireHeader& header) noexcept {
    if ((header.flags & kReport) != 0) {
        return header.addressing_strategy == 0;
    }
    return (header.performative == kInform || header.performative == kFailure) && is_single(header);
}

// What a client without a library may send as its answer.
[[nodiscard]] inline bool may_continue_conversation(const WireHeader& header) noexcept {
    return header.performative != kRequest && is_single(header);
}

// Whether the frame lets all answers of its receiver come back. Only a library sets these flags.
[[nodiscard]] inline bool opens_for_answers(const WireHeader& header) noexcept {
    const std::uint16_t flags = header.flags;
    return (flags & (kAcknowledge | flag::extended)) != 0 && (flags & kReport) == 0;
}

// Whether it lets its receiver continue its conversation. A receiver with a tenant has a library.
[[nodiscard]] inline bool opens_conversation(const WireHeader& header,
                                             bool receiver_has_tenant) noexcept {
    return (header.flags & (kAcknowledge | flag::extended | kReport)) == 0 ||
           (!receiver_has_tenant && header.performative == kRequest);
}

}  // namespace posthaste::routing::way_back
