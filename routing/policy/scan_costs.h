// SPDX-License-Identifier: BSD-3-Clause
// Measures how long the policies of a set take to scan one payload, and which rules cost the most.
// It compiles each rule separately, so it must not run on the control thread or on an lcore.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "routing/policy/policy_set.h"

namespace posthaste::routing {

using ReadNanoseconds = std::uint64_t (*)();  // from a monotonic clock

struct RuleCost {
    std::size_t rule;       // its number in the PolicySet
    std::uint64_t scan_ns;  // if it were the only rule
};

struct ScanCosts {
    std::uint64_t scan_ns = 0;    // of all policies together, in both directions
    std::vector<RuleCost> rules;  // those that were timed, the costliest first
};

// Times one rule after the other while `may_continue` is true. Each time is the shortest of
// several scans. nullopt: Hyperscan failed.
[[nodiscard]] std::optional<ScanCosts> measure_scan_costs(
    const PolicySet& set,
    std::span<const std::uint8_t> payload,
    ReadNanoseconds now_ns,
    const std::function<bool()>& may_continue);

}  // namespace posthaste::routing
