// SPDX-License-Identifier: BSD-3-Clause
// Finds the lines of rule files that Hyperscan accepts, but that probably do not match what their
// authors intended, and gives two spellings of each: as it was meant, and as it matches now. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "controlplane/policy/rule_mistake.h"

namespace posthaste::controlplane {

// Before a rule, this turns off the search for mistakes, and does not count towards the rule's
// length. It serves rules whose escapes would exceed the limits of an expression.
inline constexpr std::string_view kAsWrittenMark = "(?#as written)";

// The first mistake, if any. Expressions that are too long to be valid are not examined, which
// bounds the time for each.
[[nodiscard]] MaybeRuleMistake find_rule_mistake(const routing::Expression& expression);

// "character N: CAUSE; FIX". `mistake` must have been found in `expression`.
[[nodiscard]] std::string mistake_text(const routing::Expression& expression,
                                       const RuleMistake& mistake);

// A valid rule without mistakes that the author probably meant; empty: there is no good guess.
[[nodiscard]] std::string intended_spelling(routing::Expression expression);

// A rule that is accepted, and matches the same as this valid expression.
[[nodiscard]] std::string exact_spelling(const routing::Expression& expression);

// Why a line that begins with '#' may hide a rule, with the fix and the escape.
[[nodiscard]] std::optional<std::string> refuse_comment(std::string_view line);

}  // namespace posthaste::controlplane
