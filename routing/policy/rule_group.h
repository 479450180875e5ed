// SPDX-License-Identifier: BSD-3-Clause
// RuleGroup: the rules of all policies with the same direction, depths and mode (bytes or UTF-8),
// compiled together. So one scan serves them all. Immutable once it is compiled.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>

#include "routing/base/hyperscan_handles.h"
#include "routing/base/text.h"
#include "routing/policy/policy.h"

namespace posthaste::routing {

struct RuleGroup {
    static constexpr std::size_t kNoLimit = SIZE_MAX;

    PolicyDirection direction = PolicyDirection::in;
    std::size_t depth = kNoLimit;          // searched bytes of each fragment
    std::size_t message_depth = kNoLimit;  // searched bytes of the message
    bool utf8 = false;
    PolicyMask policies = 0;
    HyperscanDatabase block;   // for a message in one piece
    HyperscanDatabase stream;  // for a message in fragments

    // Whether it searches all bytes as they are.
    [[nodiscard]] bool is_plain() const noexcept {
        return depth == kNoLimit && message_depth == kNoLimit && !utf8;
    }

    // The searched part of a message in one piece. In UTF-8 mode it ends before the first invalid
    // byte, because Hyperscan's behaviour is undefined for invalid UTF-8.
    [[nodiscard]] std::span<const std::uint8_t> part_of(
        std::span<const std::uint8_t> message) const noexcept {
        const auto part = message.first(std::min({message.size(), depth, message_depth}));
        return utf8 ? part.first(utf8_prefix(part)) : part;
    }
};

}  // namespace posthaste::routing
