// SPDX-License-Identifier: BSD-3-Clause
// RuleGroup: the rules of all policies with the same direction, depths and mode (bytes or UTF-8),
// compiled together. So one scan serves them all. Immutable once it is compiled.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>

#include "routing/base/hyperscan_handles.h"
#include "routing/policy/policy.h"

namespace posthaste::routing {

// The kind of a rule says which bytes of the client libraries it sees (README.md). A bit for each.
using RuleKinds = std::uint8_t;

namespace rule_kind {
inline constexpr RuleKinds text = 1;
inline constexpr RuleKinds binary = 2;  // it matches random bytes, or zeros
inline constexpr RuleKinds blank = 4;   // it also matches a space
inline constexpr RuleKinds not_text = binary | blank;
inline constexpr RuleKinds all = text | not_text;
}  // namespace rule_kind

struct RuleGroup {
    static constexpr std::size_t kNoLimit = SIZE_MAX;

    PolicyDirection direction = PolicyDirection::in;
    std::size_t depth = kNoLimit;          // searched bytes of each fragment
    std::size_t message_depth = kNoLimit;  // searched bytes of the message
    bool utf8 = false;
    RuleKinds kinds = rule_kind::all;  // of its rules
    PolicyMask policies = 0;
    HyperscanDatabase block;   // for a message in one piece
    HyperscanDatabase stream;  // for a message in fragments

    // Whether it searches all bytes as they are.
    [[nodiscard]] bool is_plain() const noexcept {
        return depth == kNoLimit && message_depth == kNoLimit && !utf8;
    }

    // The searched part of a message in one piece.
    [[nodiscard]] std::span<const std::uint8_t> part_of(
        std::span<const std::uint8_t> message) const noexcept {
        return message.first(std::min({message.size(), depth, message_depth}));
    }
};

}  // namespace posthaste::routing
