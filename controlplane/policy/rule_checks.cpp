// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/policy/rule_checks.h"

#include <algorithm>
#include <format>

#include "controlplane/policy/rule_characters.h"
#include "controlplane/policy/rule_dialects.h"
#include "controlplane/policy/rule_surroundings.h"
#include "routing/base/characters.h"
#include "routing/base/text.h"

namespace posthaste::controlplane {

namespace {

routing::Character rule_character_at(std::string_view text, std::size_t at) {
    return routing::first_character(
        {reinterpret_cast<const std::uint8_t*>(text.data()) + at, text.size() - at});
}

std::size_t offset_in_rule(const routing::Expression& expression, const RuleMistake& mistake) {
    return static_cast<std::size_t>(mistake.part.data() - expression.text.data());
}

// A character in a comment after which an editor may show a new line, or another file began, if
// text other than a comment follows it; else 0.
std::uint32_t hidden_line_break(std::string_view comment) {
    constexpr std::u32string_view kBreaks = U"\v\f\x85\u2028\u2029\ufeff";
    std::uint32_t pending = 0;
    for (std::size_t at = 0; at < comment.size();) {
        const auto [bytes, point] = rule_character_at(comment, at);
        at += std::max<std::size_t>(bytes, 1);
        if (kBreaks.find(point) != std::u32string_view::npos) {
            pending = point;
        } else if (point == '#') {
            pending = 0;
        } else if (pending != 0 && !is_ascii_among(point, kRuleBlanks)) {
            return pending;
        }
    }
    return 0;
}

}  // namespace

MaybeRuleMistake find_rule_mistake(const routing::Expression& expression) {
    if (expression.text.size() > routing::kExpressionBytesMax) {
        return std::nullopt;
    }
    const RuleElements rule(expression);
    const MaybeRuleMistake surrounding = find_surrounding_mistake(rule);
    MaybeRuleMistake character = find_character_mistake(rule);
    // The earlier one is the cause: an invisible character before # turns a comment into a rule.
    if (character && (!surrounding || character->part.data() < surrounding->part.data())) {
        return character;
    }
    return surrounding ? surrounding : find_dialect_mistake(rule);
}

std::string mistake_text(const routing::Expression& expression, const RuleMistake& mistake) {
    const auto before =
        std::string_view(expression.text).substr(0, offset_in_rule(expression, mistake));
    const auto begins_character = [](char byte) { return (byte & 0xc0) != 0x80; };
    return std::format("character {}: {}; {}",
                       std::ranges::count_if(before, begins_character) + 1,
                       mistake.cause,
                       mistake.fix);
}

std::string intended_spelling(routing::Expression expression) {
    for (std::size_t fixes = 0; fixes < routing::kExpressionBytesMax; ++fixes) {
        const MaybeRuleMistake mistake = find_rule_mistake(expression);
        if (!mistake.has_value()) {
            const bool is_rule =
                !expression.text.starts_with('#') && !routing::refuse_expression(expression);
            return is_rule ? expression.text : "";
        }
        expression.text = routing::strip(mistake->intended);
    }
    return {};
}

std::string exact_spelling(const routing::Expression& expression) {
    routing::Expression escaped = expression;
    // Each escape lengthens the text, so the loop ends at the length limit, if not before.
    while (const MaybeRuleMistake mistake = find_rule_mistake(escaped)) {
        escaped.text.replace(
            offset_in_rule(escaped, *mistake), mistake->part.size(), mistake->escape);
    }
    return routing::refuse_expression(escaped) ? std::string(kAsWrittenMark) + expression.text
                                               : escaped.text;
}

std::optional<std::string> refuse_comment(std::string_view line) {
    if (const std::uint32_t point = hidden_line_break(line); point != 0) {
        return code_point_name(point) +
               " does not end the line, so the text after it is part of the comment; replace it "
               "with a line feed. If it is intended, write # after it";
    }
    if (is_rule_taken_for_comment(line)) {
        return "the line looks like a rule, but # makes it a comment; write \\# to match a #. If "
               "it is intended, write a space after the #";
    }
    return std::nullopt;
}

}  // namespace posthaste::controlplane
