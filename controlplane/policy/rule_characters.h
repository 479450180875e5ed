// SPDX-License-Identifier: BSD-3-Clause
// Finds the characters of a rule that are invisible, resemble others, or need the flag utf8. Pure.
#pragma once

#include <cstdint>
#include <string>

#include "controlplane/policy/rule_mistake.h"

namespace posthaste::controlplane {

[[nodiscard]] MaybeRuleMistake find_character_mistake(const RuleElements& rule);

// The escape that matches the element's character: \x{a0} with the flag utf8, else \xc2\xa0.
[[nodiscard]] std::string hex_escape_of(const RuleElement& element, bool is_utf8);

// U+00A0
[[nodiscard]] std::string code_point_name(std::uint32_t point);

}  // namespace posthaste::controlplane
