// SPDX-License-Identifier: BSD-3-Clause
// Finds text around an expression that has become part of the rule: comments, quotes, delimiters,
// source code and markup. Pure.
#pragma once

#include "controlplane/policy/rule_mistake.h"

namespace posthaste::controlplane {

[[nodiscard]] MaybeRuleMistake find_surrounding_mistake(const RuleElements& rule);

// Whether a line that begins with '#' looks like a rule instead of a comment or a disabled rule.
[[nodiscard]] bool is_rule_taken_for_comment(std::string_view line);

}  // namespace posthaste::controlplane
