// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/policy/rule_warnings.h"

#include <algorithm>

#include "controlplane/policy/rule_characters.h"
#include "controlplane/policy/rule_dialects.h"
#include "controlplane/policy/rule_surroundings.h"
#include "routing/base/characters.h"

namespace posthaste::controlplane {

namespace {

routing::Character rule_character_at(std::string_view text, std::size_t at) {
    return routing::first_character(
        {reinterpret_cast<const std::uint8_t*>(text.data()) + at, text.size() - at});
}

// "character 7": its number in the rule, from 1.
std::string place_in_rule(std::string_view rule, std::size_t offset) {
    const auto begins_character = [](char byte) { return (byte & 0xc0) != 0x80; };
    return "character " +
           std::to_string(std::ranges::count_if(rule.substr(0, offset), begins_character) + 1);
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

void RuleWarnings::check_rule(std::string_view policy, const routing::PolicyRule& rule) {
    const MaybeRuleMistake mistake = find_rule_mistake(rule.expression);
    if (!mistake.has_value()) {
        return;
    }
    const std::string& text = rule.expression.text;
    const auto offset = static_cast<std::size_t>(mistake->part.data() - text.data());
    add(policy,
        rule.where,
        place_in_rule(text, offset) + ": " + mistake->cause + "; " + mistake->fix +
            ". If it is intended, write " + mistake->escape + " there");
}

void RuleWarnings::check_comment(std::string_view policy,
                                 std::string_view where,
                                 std::string_view line) {
    if (const std::uint32_t point = hidden_line_break(line); point != 0) {
        add(policy,
            where,
            code_point_name(point) +
                " does not end the line, so the text after it is part of the comment; replace it "
                "with a line feed. If it is intended, write # after it");
    } else if (is_rule_taken_for_comment(line)) {
        add(policy,
            where,
            "the line looks like a rule, but # makes it a comment; write \\# to match a #. If it "
            "is intended, write a space after the #");
    }
}

void RuleWarnings::add(std::string_view policy, std::string_view where, const std::string& text) {
    if (listed_.size() < kRuleWarningsMax || policy != last_policy_) {
        last_policy_ = policy;
        listed_.push_back(
            {routing::replace_unprintable(where), "[policy " + last_policy_ + "] " + text});
    } else if (left_out_++ == 0) {
        first_left_out_ = routing::replace_unprintable(where);
    }
}

std::vector<RuleWarning> RuleWarnings::list() const {
    std::vector<RuleWarning> all = listed_;
    if (left_out_ > 0) {
        all.push_back({first_left_out_,
                       "[policies] warnings left out from this line on: " +
                           std::to_string(left_out_) + "; fix the others to see them"});
    }
    return all;
}

std::string rule_warning_lines(const std::vector<RuleWarning>& warnings) {
    std::string lines;
    for (const RuleWarning& warning : warnings) {
        lines += warning.where + ": warning: " + warning.text + '\n';
    }
    return lines;
}

}  // namespace posthaste::controlplane
