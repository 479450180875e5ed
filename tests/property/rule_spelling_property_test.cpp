// SPDX-License-Identifier: BSD-3-Clause
// Goal: every valid expression can be written as a rule. Method: random expressions from the pieces
// of each kind of mistake. Hyperscan must find the same matches for the spelling that the error
// suggests as for the original.
#include <gtest/gtest.h>
#include <hs/hs.h>

#include <random>
#include <set>
#include <string>
#include <vector>

#include "controlplane/policy/rule_checks.h"
#include "routing/base/text.h"

namespace {

using posthaste::controlplane::exact_spelling;
using posthaste::controlplane::find_rule_mistake;
using posthaste::controlplane::kAsWrittenMark;
using posthaste::routing::Expression;
using posthaste::routing::refuse_expression;

// clang-format off
constexpr std::string_view kRulePieces[] = {
    "a", "key", "1", "F", " ", "  ", " | ", "|", "*", "+", "?", ".", ",", "-", "/", "/i",
    "%", "%d+", "#", " # c", "// ", "; ", "(?#c)", "\"", "'", "`", "r\"",
    "(", ")", "[", "]", "[^", "{", "}", "m{",
    "{2}", "{,5}", "{1, 2}", "{a,b}", "[!0-9]", "[:alpha:_]", "[a-z&&[^b]]", "[a-[b]]", "[see]",
    "(?i)", "(?x)", "\\Q", "\\E", "\\\\", "\\\\d", "\\b", "\\<", "\\>", "\\|", "\\+", "\\?", "\\{",
    "\\}", "\\y", "\\x", "\\x4", "\\1", "\\c", "\\v", "\\", "C:\\temp", "re.match(", "re.", "grep ",
    "rule=", "1. ", "- ", "&lt;", "<br>", "<p>", "</p>", "\u00e4", "\u00c4", "\u00a0", "\u200b",
    "\u201c", "\u2013", "\u2022 ", "\u0430", "\u0308", "\ufeff", "\ufffd", "\uff08", "\ufb01"};

// clang-format on

// For each text, the offsets at which matches end. Empty if Hyperscan cannot compile it.
std::vector<std::set<unsigned long long>> match_ends(const Expression& expression,
                                                     const std::vector<std::string>& texts) {
    hs_database_t* database = nullptr;
    hs_compile_error_t* error = nullptr;
    const unsigned flags = hyperscan_flags(expression.flags) & ~unsigned{HS_FLAG_SINGLEMATCH};
    if (hs_compile(expression.text.c_str(), flags, HS_MODE_BLOCK, nullptr, &database, &error) !=
        HS_SUCCESS) {
        hs_free_compile_error(error);
        return {};
    }
    hs_scratch_t* scratch = nullptr;
    EXPECT_EQ(hs_alloc_scratch(database, &scratch), HS_SUCCESS);
    const auto add = [](unsigned, unsigned long long, unsigned long long end, unsigned, void* set) {
        static_cast<std::set<unsigned long long>*>(set)->insert(end);
        return 0;
    };
    std::vector<std::set<unsigned long long>> ends;
    for (const std::string& text : texts) {
        const auto size = static_cast<unsigned>(text.size());
        EXPECT_EQ(hs_scan(database, text.data(), size, 0, scratch, add, &ends.emplace_back()),
                  HS_SUCCESS);
    }
    hs_free_scratch(scratch);
    hs_free_database(database);
    return ends;
}

// Copies of the expression's text that lack some ASCII characters, and so often match it.
std::vector<std::string> texts_like(const std::string& expression, std::mt19937& random) {
    std::vector<std::string> texts(200, expression);
    for (std::string& text : texts) {
        std::erase_if(text, [&random](char c) {
            const bool is_syntax = std::string_view("\\QE()[]{}?*+ ").contains(c);
            return (c & 0x80) == 0 && random() % (is_syntax ? 2 : 12) == 0;
        });
    }
    texts.push_back(expression);
    return texts;
}

}  // namespace

TEST(rule_spelling, that_an_error_suggests_is_accepted_and_matches_the_same) {
    constexpr std::size_t kRules = 500;
    std::mt19937 random(1);
    std::size_t with_matches = 0;
    for (std::size_t checked = 0; checked < kRules;) {
        Expression typed{{}, {.caseless = random() % 4 == 0, .utf8 = random() % 2 == 0}};
        for (auto pieces = 1 + random() % 6; pieces > 0; --pieces) {
            typed.text += kRulePieces[random() % std::size(kRulePieces)];
        }
        typed.text = std::string(posthaste::routing::strip(typed.text));
        if (!find_rule_mistake(typed) || refuse_expression(typed)) {
            continue;
        }
        ++checked;
        const Expression exact{exact_spelling(typed), typed.flags};
        SCOPED_TRACE(typed.text + " as " + exact.text + (typed.flags.utf8 ? " with utf8" : ""));
        EXPECT_FALSE(exact.text.starts_with(kAsWrittenMark));
        EXPECT_FALSE(find_rule_mistake(exact).has_value());
        EXPECT_EQ(posthaste::routing::strip(exact.text), exact.text);
        const std::vector<std::string> texts = texts_like(typed.text, random);
        const auto ends = match_ends(typed, texts);
        EXPECT_TRUE(match_ends(exact, texts) == ends);
        with_matches += ends != decltype(ends)(ends.size()) ? 1 : 0;
    }
    EXPECT_GT(with_matches, kRules / 2);
}

TEST(rule_spelling, falls_back_to_the_mark_at_the_limits_of_an_expression) {
    const Expression longest{std::string(posthaste::routing::kExpressionBytesMax - 1, 'a') + ",",
                             {}};
    const Expression costliest{"a{509}  b", {.utf8 = true}};
    for (const Expression& typed : {longest, costliest}) {
        ASSERT_EQ(refuse_expression(typed), std::nullopt);
        EXPECT_EQ(exact_spelling(typed), std::string(kAsWrittenMark) + typed.text);
    }
}
