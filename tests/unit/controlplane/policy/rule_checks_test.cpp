// SPDX-License-Identifier: BSD-3-Clause
// Goal: an error names the rule that was probably meant, and any text can be examined. The kinds of
// mistakes are tested with the programs, in tests/e2e/security/test_rule_mistakes.py.
#include "controlplane/policy/rule_checks.h"

#include <gtest/gtest.h>

#include <utility>

using namespace posthaste;
using namespace posthaste::controlplane;

TEST(rule_checks, guess_the_intended_rule_or_stay_silent) {
    const std::pair<const char*, const char*> cases[] = {
        {"(?i)secret  # old", "(?i)secret"},
        {"secret// old", "secret"},
        {"secret (?#old)", "secret(?#old)"},
        {"r\"(?i)secret\",", "(?i)secret"},
        {"\u201csecret\u201d", "secret"},
        {"/top secret/gi", "(?i)top secret"},
        {"re.compile(r\"secret\")", "secret"},
        {"- regex: a &lt; b", "a < b"},
        {"\\\\bkey\\\\d+", "\\bkey\\d+"},
        {"\\(a\\|b\\)\\{2\\}(c)", "(a|b){2}\\(c\\)"},
        {"\\<word\\>", "\\bword\\b"},
        {"ab{,5}c{1 - 2}.{exe, dll}", "ab{0,5}c{1,2}.(exe|dll)"},
        {"is [SECRET] [cat|bat] [!0-9]", "is \\[SECRET\\] (cat|bat) [^0-9]"},
        {"%secret*.txt%", "secret.*.txt"},
        {"one | other | third", "one|other|third"},
        {"re.compile(\"secret\", re.I)", ""},
        {"grep -i 'secret'", ""},
        {"// old keys", ""},
        {"\u00a0# a comment", ""},
        {"action = drop", ""},
        {"k[äö]", ""}};
    for (const auto& [typed, intended] : cases) {
        EXPECT_EQ(intended_spelling({typed, {}}), intended) << typed;
    }
}

TEST(rule_checks, tell_comments_from_rules_that_begin_with_a_number_sign) {
    for (const char* line : {"#[0-9a-f]{6}", "#!/bin/sh", "#\\d+", "#include <", "#secret#i"}) {
        EXPECT_TRUE(refuse_comment(line).has_value()) << line;
        EXPECT_EQ(refuse_comment(std::string(line).insert(1, " ")), std::nullopt) << line;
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
        EXPECT_EQ(refuse_comment(line), std::nullopt) << line;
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
