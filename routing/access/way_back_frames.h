// SPDX-License-Identifier: BSD-3-Clause
// Which frames open a way back, and which may take it (routing/access/README.md). Pure
// functions.
#pragma once

#include <cstdint>

#include "routing/frame/client_flags.h"
#include "routing/frame/message.h"

namespace posthaste::routing::way_back {

// One message to an agent's id: no pack, whose records may be anything, and no frame of a feed.
[[nodiscard]] inline bool is_single(const WireHeader& header) noexcept {
    const std::uint16_t flags = header.flags;
    return header.addressing_strategy == 0 && (flags & flag::packed) == 0 &&
           (flags & (flag::part | flag::acknowledge)) != flag::part;
}

// A report, an answer, a part or a probe. A client library gives none of them to its program,
// unless a request waits for it.
[[nodiscard]] inline bool is_answer(const WireHeader& header) noexcept {
    if ((header.flags & flag::report) != 0) {
        return header.addressing_strategy == 0;
    }
    return (header.performative == kInform || header.performative == kFailure) && is_single(header);
}

// What a library sends only for a request of the receiver: an answer, a failure, a part, or a
// provider's ping.
[[nodiscard]] inline bool serves_request(const WireHeader& header) noexcept {
    const std::uint16_t flags = header.flags;
    return (header.performative == kInform || header.performative == kFailure) &&
           (flags & (flag::acknowledge | flag::report | flag::packed)) == flag::acknowledge &&
           (flags & (flag::probe | flag::part)) != flag::probe && header.addressing_strategy == 0;
}

// The probe with which a caller watches a provider, or prepares a request.
[[nodiscard]] inline bool is_ping_of_caller(const WireHeader& header) noexcept {
    constexpr std::uint16_t kPing = flag::probe | flag::want_error;
    return (header.flags & (kPing | flag::part)) == kPing && header.payload_length == 0;
}

// What a client without a library may send as its answer.
[[nodiscard]] inline bool may_continue_conversation(const WireHeader& header) noexcept {
    return header.performative != kRequest && is_single(header);
}

// Whether the frame lets all answers of its receiver come back. Only a library sets these flags.
[[nodiscard]] inline bool opens_for_answers(const WireHeader& header) noexcept {
    const std::uint16_t flags = header.flags;
    return (flags & (flag::acknowledge | flag::extended)) != 0 && (flags & flag::report) == 0;
}

// Whether it lets its receiver continue its conversation. A receiver with a tenant has a library.
[[nodiscard]] inline bool opens_conversation(const WireHeader& header,
                                             bool receiver_has_tenant) noexcept {
    return (header.flags & (flag::acknowledge | flag::extended | flag::report)) == 0 ||
           (!receiver_has_tenant && header.performative == kRequest);
}

}  // namespace posthaste::routing::way_back
