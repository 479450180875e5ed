// SPDX-License-Identifier: BSD-3-Clause
// Policy: what to do with messages that match one of its expressions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "routing/base/agent_id.h"
#include "routing/policy/expression.h"

namespace posthaste::routing {

inline constexpr std::size_t kPoliciesMax = 64;         // a bit each in a PolicyMask
inline constexpr std::size_t kPolicyRulesMax = 10'000;  // of all policies together
// These two depths mean: no limit.
inline constexpr std::uint32_t kPolicyDepthMax = 9'000;
inline constexpr std::uint32_t kPolicyMessageDepthMax = 10 << 20;
inline constexpr std::uint16_t kPolicyPriorityMax = 1'000;

// A worker knows a message in fragments for so long after its last frame.
inline constexpr std::uint32_t kLongMessageMs = 32'000;
// Of the memory for such messages: the part that is divided equally among the ports.
inline constexpr unsigned kPolicyReservePercent = 50;

// A bit per policy, by rank. The policy with the highest priority has the lowest bit.
using PolicyMask = std::uint64_t;

// Rules are numbered over all policies, by their rank.
inline constexpr std::uint16_t kNoRule = 0xffff;

enum class PolicyAction : std::uint8_t { count, drop, mirror, redirect };
// in: by the port of reception; out: by the port of transmission
enum class PolicyDirection : std::uint8_t { in, out };

inline constexpr std::size_t kPolicyDirections = 2;

// The policies of a set by their actions. Those that are not enforced only count.
struct PolicyActions {
    PolicyMask drop = 0;
    PolicyMask mirror = 0;
    PolicyMask redirect = 0;

    [[nodiscard]] PolicyMask stopping() const noexcept { return drop | redirect; }

    [[nodiscard]] PolicyMask acting() const noexcept { return stopping() | mirror; }
};

struct PolicyRule {
    Expression expression;
    std::string where;  // FILE:LINE, for messages

    friend bool operator==(const PolicyRule&, const PolicyRule&) = default;
};

struct Policy {
    std::string name;
    std::vector<PolicyRule> rules;
    std::vector<std::uint16_t> ports;   // indices of the ports whose frames are scanned
    std::optional<AgentId> capability;  // scans only frames addressed to this capability
    std::string capability_name;        // and frames to an agent that have this name in a TLV
    PolicyDirection direction = PolicyDirection::in;
    std::uint32_t depth = kPolicyDepthMax;  // searched bytes of a message, or of each fragment
    std::uint32_t message_depth = kPolicyMessageDepthMax;  // from the message's start
    PolicyAction action = PolicyAction::count;
    std::uint16_t mirror_port = 0;  // port index
    AgentId redirect;               // id of the new destination, a capability
    std::string redirect_name;
    std::uint16_t priority = 100;
    bool enforce = true;  // false: it only counts, whatever its action

    friend bool operator==(const Policy&, const Policy&) = default;
};

}  // namespace posthaste::routing
