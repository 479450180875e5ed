// SPDX-License-Identifier: BSD-3-Clause
// ScanResult: the rules that matched the payload of one frame, kept so that the payload is scanned
// only once. A plain value.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

#include "routing/policy/policy.h"

namespace posthaste::routing {

struct alignas(64) ScanResult {
    static constexpr std::size_t kRulesMax = 54;
    // Set in the last rule of each matching message. A batch can have several messages.
    static constexpr std::uint16_t kEndsMessage = 0x8000;
    static_assert(kPolicyRulesMax < kEndsMessage);

    // Whether the result tells which policies of `among` match.
    [[nodiscard]] bool answers(PolicyMask among) const noexcept {
        return is_complete && (among & ~covered) == 0;
    }

    // Nothing of these policies has matched.
    void set_clean(PolicyMask among) noexcept {
        covered = among;
        matched = rule_count = 0;
        is_complete = true;
    }

    [[nodiscard]] std::span<const std::uint16_t> matching_rules() const noexcept {
        return std::span(rules).first(rule_count);
    }

    PolicyMask covered;  // the policies whose rules were part of the scan
    PolicyMask matched;  // subset
    bool is_complete;    // false: the scan failed, or more than kRulesMax rules matched
    std::uint16_t rule_count;
    std::array<std::uint16_t, kRulesMax> rules;
};

}  // namespace posthaste::routing
