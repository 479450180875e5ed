// SPDX-License-Identifier: BSD-3-Clause
// RuleWarnings: the lines of rule files that are valid, but probably do not match what their
// authors intended. A warning changes neither a rule nor an exit status. Pure.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "controlplane/policy/rule_mistake.h"
#include "routing/policy/policy.h"

namespace posthaste::controlplane {

// Further warnings are only counted, except for the first one of each policy.
inline constexpr std::size_t kRuleWarningsMax = 50;

// Both members are printable.
struct RuleWarning {
    std::string where;  // FILE:LINE
    std::string text;   // [policy NAME] CAUSE; FIX. If it is intended, ESCAPE
};

class RuleWarnings {
  public:
    void check_rule(std::string_view policy, const routing::PolicyRule& rule);
    // `line` begins with '#'.
    void check_comment(std::string_view policy, std::string_view where, std::string_view line);

    // In the order of the calls. If warnings were left out, a last one has their number.
    [[nodiscard]] std::vector<RuleWarning> list() const;

  private:
    void add(std::string_view policy, std::string_view where, const std::string& text);

    std::vector<RuleWarning> listed_;
    std::string last_policy_;
    std::string first_left_out_;  // FILE:LINE
    std::size_t left_out_ = 0;
};

// The first mistake, if any. Expressions that are too long to be valid are not examined, which
// bounds the time for each.
[[nodiscard]] MaybeRuleMistake find_rule_mistake(const routing::Expression& expression);

// FILE:LINE: warning: TEXT, one per line.
[[nodiscard]] std::string rule_warning_lines(const std::vector<RuleWarning>& warnings);

}  // namespace posthaste::controlplane
