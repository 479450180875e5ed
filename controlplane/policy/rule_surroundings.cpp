// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/policy/rule_surroundings.h"

#include <algorithm>
#include <utility>

#include "controlplane/config/saved_text.h"
#include "controlplane/policy/rule_characters.h"

namespace posthaste::controlplane {

namespace {

constexpr std::string_view kWriteExpressionOnly = "write only the expression";

// Spaces separate the words of `list`.
bool is_listed_word(std::string_view word, std::string_view list) {
    return word.find(' ') == std::string_view::npos &&
           (" " + std::string(list) + " ").find(" " + std::string(word) + " ") != std::string::npos;
}

bool consists_of(std::string_view text, std::string_view set) {
    return text.find_first_not_of(set) == std::string_view::npos;
}

// Whether a comment of some language begins at `at`, given that a blank or nothing precedes it.
bool begins_comment(const RuleElements& rule, std::size_t at) {
    const std::string_view rest = rule.text(at, rule.size());
    if (rule.is(at, "#")) {
        return !rule.is(at + 1, "[(?*+{.|)") && rule[at + 1].kind != RuleElementKind::escaped;
    }
    if (rule.spells(at, "//") || rule.is(at, ";")) {
        const std::size_t end = rule.skip(at, "/;");
        return rule.is(end, kRuleBlanks) || (at > 0 && !rule.is(end, "[(?*+{|)"));
    }
    return rule.spells(at, "-- ") || (rule.spells(at, "/*") && rest.ends_with("*/")) ||
           (rule.spells(at, "<!--") && at > 0 && rest.ends_with("-->"));
}

MaybeRuleMistake comment_in_rule(const RuleElements& rule) {
    for (std::size_t at = 0; at < rule.size(); ++at) {
        if (rule.is(at, "#") && (at == 0 || rule[at].is_extended)) {
            continue;  // literal in the ini file; Hyperscan refuses it after (?x)
        }
        const bool is_language = rule.is(at - 1, "CF") && !rule.is(at - 2, kRuleLetters);
        const bool is_attached = !is_language && rule.is(at + 2, kRuleLetters) &&
                                 (rule.spells(at, "# ") || rule.spells(at - 1, "// "));
        if (is_attached ||
            ((at == 0 || rule.is(at - 1, kRuleBlanks)) && begins_comment(rule, at))) {
            const std::size_t start = is_attached && rule.is(at, "/") ? at - 1 : at;
            return punctuation_mistake(rule[at],
                                       "the comment is part of the rule",
                                       "put it on a line of its own that begins with #",
                                       rule.replaced(start, rule.size(), ""));
        }
    }
    const RuleElement& last = rule[rule.size() - 1];
    if (rule.is(rule.size() - 1, " ") && !last.is_extended &&
        rule.expression().text.ends_with(')')) {
        return RuleMistake{last.text,
                           "the space before the comment is part of the rule",
                           "delete it",
                           "\\x20",
                           rule.replaced(rule.size() - 1, rule.size(), "")};
    }
    return std::nullopt;
}

// The number of elements without the punctuation that follows an item of a list or a statement.
std::size_t size_without_separator(const RuleElements& rule) {
    std::size_t size = rule.size();
    while (rule.is(size - 1, ",; ")) {
        --size;
    }
    return size;
}

// "text", 'text', `text`, """text""", r"text". A rule for JSON has more quotes inside.
MaybeRuleMistake quotes_around_rule(const RuleElements& rule) {
    const std::size_t open = rule.skip(0, "rRbu@$");
    if (open > 2 || !rule.is(open, "\"'`")) {
        return std::nullopt;
    }
    const std::string_view quote = rule[open].text;
    const std::size_t body = rule.skip(open, quote);
    const std::size_t end = size_without_separator(rule);
    std::size_t close = body;
    while (close < end && !rule.is(close, quote)) {
        ++close;
    }
    const bool is_closed = end - close == body - open && rule.skip(close, quote) == end;
    if (!is_closed && !rule.spells(0, "```")) {
        return std::nullopt;
    }
    return punctuation_mistake(
        rule[open],
        "the quotes are part of the rule",
        kWriteExpressionOnly,
        is_closed ? rule.replaced(0, rule.size(), rule.between(body - 1, close)) : "");
}

// /bin/su, /admin/ and /\.git/ are paths.
bool is_usual_directory(std::string_view name) {
    return name.starts_with("\\.") ||
           is_listed_word(name,
                          ".. .git .ssh admin api bin cgi-bin dev etc home opt proc root sbin "
                          "static sys tmp usr v1 v2 var wp-admin");
}

// /text/i, m{text}, qr/text/, %r{text}, ~text~i, and 1:/text/ as in Hyperscan's own files.
MaybeRuleMistake delimiters_around_rule(const RuleElements& rule) {
    const std::size_t number = rule.skip(0, kRuleDigits);
    const std::size_t open = number > 0 && rule.is(number, ":")             ? number + 1
                             : rule.spells(0, "qr") || rule.spells(0, "%r") ? 2
                             : rule.is(0, "m")                              ? 1
                                                                            : 0;
    const bool is_brace = open > 0 && rule.is(open, "{") && !rule.is(open + 1, kRuleDigits);
    if (!is_brace && !rule.is(open, "/~#!@%")) {
        return std::nullopt;
    }
    const std::string_view delimiter = is_brace ? "}" : rule[open].text;
    const std::size_t end = size_without_separator(rule);
    std::size_t close = end - 1;
    while (rule.is(close, "dgimsuxyADU")) {
        --close;
    }
    if (!rule.is(close, delimiter) || close <= open + 1) {
        return std::nullopt;
    }
    const std::string_view flags = rule.text(close + 1, end);
    bool has_inner = false;
    for (std::size_t at = open + 1; at < close; ++at) {
        has_inner = has_inner || (!is_brace && rule.is(at, delimiter));
    }
    const bool is_clear = is_listed_word(flags, "i g gi ig");
    const bool is_path = is_usual_directory(rule.text(open + 1, close)) ||
                         is_listed_word(flags, "img msg id ids uid gid sig");
    if (!is_clear && (has_inner || is_path || (open == 0 && delimiter != "/" && flags.empty()))) {
        return std::nullopt;
    }
    std::string modes(flags);
    std::erase_if(modes, [](char flag) { return !std::string_view("imsx").contains(flag); });
    modes = modes.empty() ? "" : "(?" + modes + ")";
    return punctuation_mistake(rule[open],
                               "the delimiters and any flags after them are part of the rule",
                               "write only the expression, with (?i) before it to ignore case",
                               rule.replaced(0, rule.size(), modes + rule.between(open, close)));
}

// The text between the first and the last quote, unless code with flags may surround it.
std::string string_in_code(const RuleElements& rule) {
    std::size_t open = 0;
    while (open < rule.size() && !rule.is(open, "\"'`")) {
        ++open;
    }
    const std::size_t end = size_without_separator(rule);
    const std::size_t close = end - (rule.is(end - 1, ")") ? 2 : 1);
    if (open >= close || !rule.is(close, rule[open].text)) {
        return {};
    }
    const std::string text = rule.between(open, close);
    return text.contains(rule[open].text) ? "" : text;
}

// re.compile(r"text"), new RegExp("text"), grep -E 'text'
MaybeRuleMistake code_around_rule(const RuleElements& rule) {
    constexpr std::string_view kCause = "the source code is part of the rule";
    if ((rule.spells(0, "grep ") || rule.spells(0, "egrep ")) && rule.is(rule.size() - 1, "'\"")) {
        const RuleElement& blank = rule[rule.skip(0, kRuleLetters)];
        return blank.is_extended ? MaybeRuleMistake()
                                 : punctuation_mistake(blank, kCause, kWriteExpressionOnly);
    }
    const std::size_t open = rule.skip(0, std::string(kRuleAlphanumerics) + " =._:");
    if (!rule.is(open, "(") || rule[open].text != "(" ||
        !rule.is(rule.skip(open + 1, " rRb@#"), "\"'`/")) {
        return std::nullopt;
    }
    const std::string name = lower_case(rule.text(0, open));
    for (const std::string_view part : {"re.", "regex", "pattern", "preg_", "match"}) {
        if (name.find(part) != std::string::npos) {
            return RuleMistake{rule[open].text,
                               std::string(kCause),
                               std::string(kWriteExpressionOnly),
                               "(?:",
                               string_in_code(rule)};
        }
    }
    return std::nullopt;
}

// expression = text, regex: text, NAME = r"text", pcre:"/text/"
MaybeRuleMistake key_before_rule(const RuleElements& rule) {
    const std::size_t end = rule.skip(0, std::string(kRuleLetters) + "_");
    const std::size_t sign = rule.skip(end, kRuleBlanks);
    const std::string key = lower_case(rule.text(0, end));
    const bool is_key = is_listed_word(key, "expression pattern pcre regex regexp rule") ||
                        (is_listed_word(key, "action flags") && rule.spells(end, " = ")) ||
                        rule.spells(sign, "= r\"") || rule.spells(sign, "= r'");
    if (!is_key || !rule.is(sign, "=:")) {
        return std::nullopt;
    }
    const bool has_expression = !is_listed_word(key, "action flags");
    return punctuation_mistake(rule[sign],
                               "the key is part of the rule",
                               kWriteExpressionOnly,
                               has_expression ? rule.replaced(0, sign + 1, "") : "");
}

MaybeRuleMistake list_around_rule(const RuleElements& rule) {
    constexpr std::u32string_view kBullets = U"->\u00b7\u2022\u2023\u25aa\u25cf\u25e6";
    const std::size_t number = rule.skip(0, kRuleDigits);
    const bool is_bullet = rule[0].kind == RuleElementKind::bare &&
                           kBullets.find(rule[0].point) != std::u32string_view::npos;
    const bool is_numbered = number > 0 && rule.is(number, ".");
    const std::size_t blank = is_numbered ? number + 1 : 1;
    if ((is_bullet || is_numbered) && rule.is(blank, " ") && !rule.is(blank + 1, "?*+{")) {
        return RuleMistake{rule[0].text,
                           "the list marker is part of the rule",
                           std::string(kWriteExpressionOnly),
                           hex_escape_of(rule[0], rule.expression().flags.utf8),
                           rule.replaced(0, blank + 1, "")};
    }
    if (rule.is(rule.size() - 1, ",") && rule.size() > 1) {
        return punctuation_mistake(rule[rule.size() - 1],
                                   "the final comma is part of the rule",
                                   "delete it",
                                   rule.replaced(rule.size() - 1, rule.size(), ""));
    }
    return std::nullopt;
}

// The rule with the character in place of the entity from `at` to the semicolon at `end`; empty if
// it is not a usual one.
std::string with_entity_decoded(const RuleElements& rule, std::size_t at, std::size_t end) {
    using Entity = std::pair<std::string_view, std::string_view>;
    constexpr Entity kEntities[] = {{"#39", "'"},
                                    {"amp", "&"},
                                    {"apos", "'"},
                                    {"gt", ">"},
                                    {"lt", "<"},
                                    {"nbsp", " "},
                                    {"quot", "\""}};
    const auto* const entity = std::ranges::find(kEntities, rule.text(at + 1, end), &Entity::first);
    return entity == std::end(kEntities) ? "" : rule.replaced(at, end + 1, entity->second);
}

MaybeRuleMistake html_in_rule(const RuleElements& rule) {
    for (std::size_t at = 0; at < rule.size(); ++at) {
        if (!rule.is(at, "&<")) {
            continue;
        }
        const bool is_numeric = rule.is(at + 1, "#");
        const std::size_t end = rule.skip(at + (is_numeric ? 2 : 1), kRuleAlphanumerics);
        const std::string_view name = rule.text(at + 1, end);
        const bool is_entity = (is_numeric && name.size() > 1) ||
                               is_listed_word(name,
                                              "amp apos bsol gt hellip ldquo lsquo lt mdash nbsp "
                                              "ndash quot rdquo rsquo shy vert");
        if (rule.is(at, "&") && is_entity && rule.is(end, ";")) {
            return punctuation_mistake(rule[at],
                                       "the HTML entity is not decoded",
                                       "write the character itself",
                                       with_entity_decoded(rule, at, end));
        }
        const std::string_view rest = rule.text(end, rule.size());
        const bool is_markup = at == 0 ? is_listed_word(name, "code li p pre span td tt") &&
                                             rest.ends_with("</" + std::string(name) + ">")
                                       : name == "br" && consists_of(rest, " />");
        if (rule.is(at, "<") && is_markup) {
            return RuleMistake{rule[at].text,
                               "the HTML tag is part of the rule",
                               std::string(kWriteExpressionOnly),
                               "[<]",
                               at == 0 ? "" : rule.replaced(at, rule.size(), "")};
        }
    }
    return std::nullopt;
}

}  // namespace

MaybeRuleMistake find_surrounding_mistake(const RuleElements& rule) {
    for (const auto find : {comment_in_rule,
                            quotes_around_rule,
                            delimiters_around_rule,
                            code_around_rule,
                            key_before_rule,
                            html_in_rule,
                            list_around_rule}) {
        if (auto mistake = find(rule)) {
            return mistake;
        }
    }
    return std::nullopt;
}

bool is_rule_taken_for_comment(std::string_view line) {
    const std::string_view rest = line.substr(1);
    const std::size_t close = rest.rfind('#');
    const bool has_delimiters = close != std::string_view::npos && close + 1 < rest.size() &&
                                rest.front() != ' ' && consists_of(rest.substr(close + 1), "imsux");
    const bool is_group =
        rest.starts_with("(?:") || (rest.starts_with('(') && !rest.starts_with("(?"));
    return has_delimiters || is_group || is_listed_word(rest.substr(0, 1), "[ { ?") ||
           is_listed_word(rest.substr(0, 2), R"(!/ !\ !. .* .+ \d \s \S \w)") ||
           rest.starts_with("define") || rest.starts_with("include");
}

}  // namespace posthaste::controlplane
