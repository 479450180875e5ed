// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/policy/rule_dialects.h"

#include <algorithm>
#include <utility>

#include "controlplane/policy/rule_characters.h"

namespace posthaste::controlplane {

namespace {

// Whether the part of the expression from `at` on contains the text.
bool is_followed_by(const RuleElements& rule, std::size_t at, std::string_view text) {
    return rule.text(at, rule.size()).find(text) != std::string_view::npos;
}

// An escape that Hyperscan reads as the character after the backslash.
RuleMistake literal_escape_mistake(const RuleElement& element,
                                   std::string fix,
                                   std::string intended) {
    const char character = static_cast<char>(element.point);
    return {element.text,
            std::string(element.text) + " matches a literal " + character,
            std::move(fix),
            std::string("[") + character + "]",
            std::move(intended)};
}

// The rule as grep -E would have it: the operators with and without a backslash change places.
std::string in_extended_syntax(const RuleElements& rule) {
    constexpr std::string_view kOperators = "(){}|+?";
    std::string text;
    for (std::size_t at = 0; at < rule.size(); ++at) {
        text += at == 0 ? "" : rule.between(at - 1, at);
        text += rule.is(at, kOperators) ? "\\" : "";
        text += rule[at].text.substr(rule.is_escaped(at, kOperators) ? 1 : 0);
    }
    return rule.replaced(0, rule.size(), text);
}

// The rule with one backslash for each doubled one, as a string literal yields it.
std::string with_single_backslashes(std::string text) {
    for (auto at = text.find(R"(\\)"); at != std::string::npos; at = text.find(R"(\\)", at + 1)) {
        text.erase(at, 1);
    }
    return text;
}

// "\\d+" from a string literal. A word after the backslashes suggests a Windows path instead.
MaybeRuleMistake doubled_backslash(const RuleElements& rule, std::size_t at) {
    if (rule[at].kind != RuleElementKind::escaped || rule[at].point != '\\') {
        return std::nullopt;
    }
    const bool is_doubled = rule.is_member(at + 1, "dsSw") ||
                            (rule.is(at + 1, "bdDsSwW") && !rule.is(at + 2, kRuleLetters)) ||
                            (rule.is(at + 1, "bds") && (at == 0 || rule.is(at - 1, "(|"))) ||
                            (rule.is(at + 1, ".") && !rule.is(at + 2, "*+{")) ||
                            rule.spells(at + 1, "p{") ||
                            (rule.is(at + 1, "x") && rule.is(at + 2, kRuleHexDigits) &&
                             rule.is(at + 3, kRuleHexDigits)) ||
                            (rule.is(at + 1, "(") && is_followed_by(rule, at, "\\\\)"));
    if (!is_doubled) {
        return std::nullopt;
    }
    return RuleMistake{rule[at].text,
                       "the doubled backslash of a string literal matches a literal backslash",
                       "write a single backslash",
                       "\\x5c",
                       with_single_backslashes(rule.expression().text)};
}

// The operators of grep and sed without -E.
MaybeRuleMistake basic_syntax(const RuleElements& rule, std::size_t at) {
    if (!rule.is_escaped(at, "|{+?<>")) {
        return std::nullopt;
    }
    const bool after_word = rule.is(at - 1, kRuleAlphanumerics);
    const bool before_word = rule.is(at + 1, kRuleAlphanumerics);
    const bool after_class = rule.is(at - 1, "].") || rule.is_escaped(at - 1, "sSwW)");
    if (rule.is_escaped(at, "<>")) {
        const bool is_boundary = rule.is_escaped(at, "<") ? before_word || rule.is(at + 1, "([")
                                                          : after_word || rule.is(at - 1, ")]");
        const bool is_tag = is_followed_by(rule, 0, "<\\/") || is_followed_by(rule, 0, "</");
        return is_boundary && !is_tag ? literal_escape_mistake(rule[at],
                                                               "write \\b for a word boundary",
                                                               rule.replaced(at, at + 1, "\\b"))
                                      : MaybeRuleMistake();
    }
    const bool is_operator =
        (rule.is_escaped(at, "|") && (after_word || after_class) &&
         (before_word || rule.is_escaped(at + 1, "(") || is_followed_by(rule, at, "\\)"))) ||
        (rule.is_escaped(at, "{") && at > 0 && rule.is(at + 1, "0123456789,") &&
         rule.is_escaped(rule.skip(at + 1, "0123456789,"), "}")) ||
        (rule.is_escaped(at, "+") && after_class && !rule.is_escaped(at - 1, "s")) ||
        (rule.is_escaped(at, "?") && (rule.is(at - 1, "]") || rule.spells(at + 1, ":/")));
    if (!is_operator) {
        return std::nullopt;
    }
    return literal_escape_mistake(
        rule[at], "write the operators of grep without backslashes", in_extended_syntax(rule));
}

MaybeRuleMistake unknown_escape(const RuleElements& rule, std::size_t at) {
    const RuleElement& element = rule[at];
    if (rule.is(at, ":") && rule.is(at - 1, "CDEcde") && !rule.is(at - 2, kRuleAlphanumerics) &&
        rule.is_escaped(at + 1, kRuleLetters) && rule.skip(at + 2, kRuleLetters) > at + 3) {
        return punctuation_mistake(
            element, "the backslashes of the Windows path begin escapes", "double them");
    }
    if (rule.is_escaped(at, "ijmqyFIJMOTY")) {
        return literal_escape_mistake(
            element,
            "write \\b for a word boundary, or \\\\ for a backslash",
            rule.is_escaped(at, "myM") ? rule.replaced(at, at + 1, "\\b") : "");
    }
    if (rule.is_escaped(at, "x") && element.text.size() == 2) {
        return RuleMistake{
            element.text, "\\x without digits matches a NUL byte", "add two digits", "\\x00"};
    }
    if (at == 0 && rule.is_escaped(at, "v") && rule.size() > 1 && !rule.is(1, "?*+{|")) {
        return RuleMistake{element.text,
                           "Vim's \\v matches a line break here",
                           "delete it",
                           "[\\v]",
                           rule.replaced(0, 1, "")};
    }
    return std::nullopt;
}

// {,5}, {1, 5}, {1-5} and the shell's {exe,dll}.
MaybeRuleMistake literal_braces(const RuleElements& rule, std::size_t at) {
    if (!rule.is(at, "{")) {
        return std::nullopt;
    }
    const std::size_t close = rule.skip(at + 1, std::string(kRuleAlphanumerics) + " ,;.-");
    if (!rule.is(close, "}")) {
        return std::nullopt;
    }
    const std::size_t low = rule.skip(at + 1, kRuleDigits);
    if (low > at + 1 && (rule.is(low, ",") ? rule.skip(low + 1, kRuleDigits) : low) == close) {
        return std::nullopt;
    }
    const std::string_view inside = rule.text(at + 1, close);
    const auto has_any = [inside](std::string_view set) {
        return inside.find_first_of(set) != std::string_view::npos;
    };
    std::string compact(inside);
    std::erase(compact, ' ');
    if (has_any(kRuleLetters) && has_any(",")) {
        std::ranges::replace(compact, ',', '|');
        return punctuation_mistake(rule[at],
                                   "the shell's {a,b} matches literally",
                                   "write (a|b) for alternatives",
                                   rule.replaced(at, close + 1, "(" + compact + ")"));
    }
    if (!has_any(kRuleLetters) && has_any(kRuleDigits)) {
        std::ranges::replace_if(
            compact, [](char c) { return c == '-' || c == ';'; }, ',');
        compact.insert(0, compact.starts_with(',') ? "{0" : "{");
        return punctuation_mistake(rule[at],
                                   "the braces are not a quantifier and match literally",
                                   "write {N}, {MIN,} or {MIN,MAX}, without spaces",
                                   rule.replaced(at, close + 1, compact + "}"));
    }
    return std::nullopt;
}

// [^:space:], [!a-z], [a-z&&[^b]] and [a-z-[b]].
MaybeRuleMistake foreign_class(const RuleElements& rule, std::size_t at) {
    if (!rule[at].is_in_class) {
        return std::nullopt;
    }
    const bool is_first = !rule[at - 1].is_in_class;
    const std::string_view rest = rule.text(at, rule.size());
    for (const std::string_view name : {":alnum",
                                        ":alpha",
                                        ":blank",
                                        ":digit",
                                        ":lower",
                                        ":punct",
                                        ":space",
                                        ":upper",
                                        ":xdigit"}) {
        if (rule.is_member(at, ":") && rest.starts_with(name)) {
            return punctuation_mistake(rule[at],
                                       "the name of the class is read as a list of characters",
                                       "write it as in [[:digit:]] or [^[:digit:]]");
        }
    }
    if (is_first && rule.is_member(at, "!") && rule.is_member(at + 1, kRuleAlphanumerics) &&
        rule.is_member(at + 2, "-")) {
        return punctuation_mistake(rule[at],
                                   "! does not negate a class",
                                   "write ^ for it",
                                   rule.replaced(at, at + 1, "^"));
    }
    const bool is_operand = (rule.is_member(at - 1, "&") && rule.is_member(at - 2, "&")) ||
                            (rule.is_member(at - 1, "-") && is_followed_by(rule, at, "]]"));
    if (rule.is_member(at, "[") && is_operand) {
        return punctuation_mistake(rule[at],
                                   "classes cannot be intersected or subtracted",
                                   "list the remaining characters");
    }
    return std::nullopt;
}

// [SECRET] and [cat|bat]: a real class has no reason to list a letter twice.
MaybeRuleMistake words_in_class(const RuleElements& rule, std::size_t at) {
    if (!rule.is(at, "[") || !rule.is_member(at + 1, kRuleLetters)) {
        return std::nullopt;
    }
    std::string letters;
    std::size_t end = at + 1;
    for (; rule.is_member(end, kRuleLetters) || rule.is_member(end, "| "); ++end) {
        letters += rule.is_member(end, kRuleLetters) ? rule[end].text : "";
    }
    std::ranges::sort(letters);
    if (!rule.is(end, "]") || std::ranges::adjacent_find(letters) == letters.end()) {
        return std::nullopt;
    }
    const std::string words = rule.between(at, end);
    return RuleMistake{
        rule[at + 1].text,
        "the brackets match a single one of these letters",
        "write \\[word\\] for brackets, or (one|other) for alternatives",
        hex_escape_of(rule[at + 1], false),
        rule.replaced(
            at, end + 1, words.contains('|') ? "(" + words + ")" : "\\[" + words + "\\]")};
}

// secret*.txt, /keys/*/id and BEGIN * KEY. At the end of a rule, a wildcard does no harm.
MaybeRuleMistake shell_wildcard(const RuleElements& rule, std::size_t at) {
    if (!rule.is(at, "*") || rule[at].is_extended) {
        return std::nullopt;
    }
    const bool before_suffix =
        (rule.is(at + 1, ".") || rule.is_escaped(at + 1, ".")) && rule.is(at + 2, kRuleLetters);
    const bool after_word = at >= 3 && rule.skip(at - 3, kRuleLetters) == at;
    const bool is_wildcard = (after_word && (before_suffix || rule.is(at + 1, kRuleLetters))) ||
                             (rule.is(at - 1, "/@_-") && before_suffix) ||
                             (rule.is(at - 1, "/_- ") && rule.is(at + 1, rule[at - 1].text));
    if (!is_wildcard) {
        return std::nullopt;
    }
    return RuleMistake{rule[at].text,
                       "* is not a wildcard: it repeats the character before it",
                       "write .* for any text, or \\* for an asterisk",
                       "{0,}",
                       rule.replaced(at, at + 1, ".*")};
}

// SQL's %secret% and Lua's %d+, but not 100%, %2e or %s.
MaybeRuleMistake percent_sign(const RuleElements& rule, std::size_t at) {
    if (!rule.is(at, "%")) {
        return std::nullopt;
    }
    if (rule.is(at + 1, "adsw") && rule.is(at + 2, "+*")) {
        return punctuation_mistake(
            rule[at],
            "Lua's classes such as %d match literally",
            "write \\d, \\s or \\w",
            rule.replaced(
                at,
                at + 2,
                rule.is(at + 1, "a") ? "[[:alpha:]]" : "\\" + std::string(rule[at + 1].text)));
    }
    const bool is_encoded = rule.skip(at + 1, kRuleHexDigits) > at + 2;
    const bool is_first = at == 0 && (rule.is(rule.size() - 1, "%") ||
                                      (!is_encoded && rule.skip(1, kRuleLetters) > 3));
    const bool is_last = at + 1 == rule.size() && rule.is(at - 1, std::string(kRuleLetters) + "_-");
    const bool is_closing = is_last && rule.is_escaped(0, "%");
    if (rule.size() < 3 || is_closing || (!is_first && !is_last)) {
        return std::nullopt;
    }
    return punctuation_mistake(rule[at],
                               "SQL's wildcard % matches literally",
                               "delete it, or write .* for any text",
                               rule.replaced(at, at + 1, ""));
}

// Spaces for layout, as in "one | other" or before a remark.
MaybeRuleMistake layout_space(const RuleElements& rule, std::size_t at) {
    if (!rule.is(at, " ") || rule[at].is_extended) {
        return std::nullopt;
    }
    if (rule.spells(at, " | ") && !rule.is(at - 1, "(|") && !rule.is(at + 3, "?*")) {
        return RuleMistake{rule[at].text,
                           "the spaces around | are part of the rule",
                           "delete them",
                           "\\x20",
                           rule.replaced(at, at + 3, "|")};
    }
    if (rule.is(at + 1, " ") && !rule.is(at + 2, "?*+{") && !rule.is_escaped(at - 1, "x")) {
        return RuleMistake{rule[at].text,
                           "several spaces and the text after them are part of the rule",
                           "put each rule and each comment on a line of its own",
                           "\\x20"};
    }
    return std::nullopt;
}

}  // namespace

MaybeRuleMistake find_dialect_mistake(const RuleElements& rule) {
    for (std::size_t at = 0; at < rule.size(); ++at) {
        for (const auto find : {doubled_backslash,
                                basic_syntax,
                                unknown_escape,
                                literal_braces,
                                foreign_class,
                                words_in_class,
                                shell_wildcard,
                                percent_sign,
                                layout_space}) {
            if (auto mistake = find(rule, at)) {
                return mistake;
            }
        }
    }
    return std::nullopt;
}

}  // namespace posthaste::controlplane
