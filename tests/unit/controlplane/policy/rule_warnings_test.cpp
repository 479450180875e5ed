// SPDX-License-Identifier: BSD-3-Clause
// Goal: warnings are bounded and printable, and any text can be examined. The kinds of mistakes are
// tested with the programs, in tests/e2e/security/test_rule_warnings.py.
#include "controlplane/policy/rule_warnings.h"

#include <gtest/gtest.h>

using namespace posthaste;
using namespace posthaste::controlplane;

namespace {

std::string warnings_about_comment(std::string_view line) {
    RuleWarnings warnings;
    warnings.check_comment("p", "a.rules:1", line);
    return rule_warning_lines(warnings.list());
}

}  // namespace

TEST(rule_warnings, name_the_place_the_cause_the_fix_and_the_escape) {
    RuleWarnings warnings;
    warnings.check_rule("p", {{"für\u00a0dich", {}}, "a\x1b.rules:7"});
    EXPECT_EQ(rule_warning_lines(warnings.list()),
              "a?.rules:7: warning: [policy p] character 4: U+00A0 is a no-break space and does "
              "not act as a plain space; retype it in ASCII or delete it. If it is intended, "
              "write \\xc2\\xa0 there\n");
}

TEST(rule_warnings, of_one_policy_do_not_hide_the_first_of_another) {
    RuleWarnings warnings;
    for (const std::string policy : {"a", "b"}) {
        for (std::size_t line = 1; line <= kRuleWarningsMax + 1; ++line) {
            warnings.check_rule(policy, {{"/x/i", {}}, policy + ":" + std::to_string(line)});
        }
    }
    const std::vector<RuleWarning> list = warnings.list();
    ASSERT_EQ(list.size(), kRuleWarningsMax + 2);
    EXPECT_EQ(list[kRuleWarningsMax].where, "b:1");
    EXPECT_EQ(list.back().where, "a:51");
    EXPECT_TRUE(list.back().text.find(": 51;") != std::string::npos) << list.back().text;
}

TEST(rule_warnings, tell_comments_from_rules_that_begin_with_a_number_sign) {
    for (const char* line : {"#[0-9a-f]{6}", "#!/bin/sh", "#\\d+", "#include <", "#secret#i"}) {
        EXPECT_NE(warnings_about_comment(line), "") << line;
    }
    for (const char* line : {"#",
                             "# [0-9]",
                             "####",
                             "#----",
                             "#old",
                             "#(?i)old",
                             "#\\bold\\b",
                             "# a\u2028# b",
                             "# a\f",
                             "# \xff"}) {
        EXPECT_EQ(warnings_about_comment(line), "") << line;
    }
}

TEST(rule_elements, cover_every_prefix_of_an_expression_in_order) {
    const std::string whole = "a(?i:[^]\\x{41}[:alpha:]ä])\\Q(\\E(?#c)(?x)\\pL\\cA\\101\xff\\";
    for (std::size_t size = 0; size <= whole.size(); ++size) {
        const routing::Expression expression{whole.substr(0, size), {}};
        const RuleElements rule(expression);
        const char* end = expression.text.data();
        for (std::size_t at = 0; at < rule.size(); ++at) {
            ASSERT_GE(rule[at].text.begin(), end) << expression.text;
            ASSERT_FALSE(rule[at].text.empty()) << expression.text;
            end = rule[at].text.end();
        }
        ASSERT_LE(end, expression.text.data() + size);
    }
}
