// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/policy/rule_characters.h"

#include <algorithm>
#include <format>

namespace posthaste::controlplane {

namespace {

struct CodePointRange {
    std::uint32_t first;
    std::uint32_t last;

    [[nodiscard]] constexpr bool has(std::uint32_t point) const {
        return point >= first && point <= last;
    }
};

// Unicode's Default_Ignorable_Code_Point, the separators of lines and paragraphs, the blank Braille
// pattern, and the placeholders for annotations and objects.
constexpr CodePointRange kInvisibleCharacters[] = {{0xad, 0xad},
                                                   {0x34f, 0x34f},
                                                   {0x61c, 0x61c},
                                                   {0x115f, 0x1160},
                                                   {0x17b4, 0x17b5},
                                                   {0x180b, 0x180f},
                                                   {0x200b, 0x200f},
                                                   {0x2028, 0x202e},
                                                   {0x2060, 0x206f},
                                                   {0x2800, 0x2800},
                                                   {0x3164, 0x3164},
                                                   {0xfe00, 0xfe0f},
                                                   {0xfeff, 0xfeff},
                                                   {0xffa0, 0xffa0},
                                                   {0xfff0, 0xfffc},
                                                   {0x1bca0, 0x1bca3},
                                                   {0x1d173, 0x1d17a},
                                                   {0xe0000, 0xe0fff}};

// Characters that word processors, web pages, PDF files and input methods put in place of ASCII.
struct AsciiSubstitute {
    std::u32string_view points;
    std::string_view name;
    std::string_view ascii;
};

constexpr AsciiSubstitute kAsciiSubstitutes[] = {
    {U"\u00a0\u2007\u202f", "a no-break space", " "},
    {U"\u1680\u2000\u2001\u2002\u2003\u2004\u2005\u2006\u2008\u2009\u200a\u205f\u3000",
     "a Unicode space",
     " "},
    {U"\u00b4\u02bc\u2018\u2019\u201a\u201b\u2032", "a typographic quote", "'"},
    {U"\u00ab\u00bb\u201c\u201d\u201e\u201f\u2033", "a typographic quote", "\""},
    {U"\u2010\u2011\u2012\u2013\u2014\u2015\u2043\u2212\ufe58\ufe63", "a typographic dash", "-"},
    {U"\u2026", "an ellipsis", "..."},
    {U"\u02c6", "a typographic symbol", "^"},
    {U"\u02dc\u223c", "a typographic symbol", "~"},
    {U"\u2044\u2215", "a typographic symbol", "/"},
    {U"\u204e\u2217", "a typographic symbol", "*"},
    {U"\u00a6\u2223\u2502", "a typographic symbol", "|"},
    {U"\u2216", "a typographic symbol", "\\"},
    {U"\ufb00", "a ligature", "ff"},
    {U"\ufb01", "a ligature", "fi"},
    {U"\ufb02", "a ligature", "fl"},
    {U"\ufb03", "a ligature", "ffi"},
    {U"\ufb04", "a ligature", "ffl"},
    {U"\ufb05\ufb06", "a ligature", "st"},
};

// The Cyrillic and Greek letters that look like Latin ones.
constexpr std::u32string_view kLatinLookAlikes =
    U"\u0430\u0435\u043e\u0440\u0441\u0443\u0445\u0455\u0456\u0458\u0405\u0406\u0408\u0410\u0412"
    U"\u0415\u041a\u041c\u041d\u041e\u0420\u0421\u0422\u0425\u0391\u0392\u0395\u0396\u0397\u0399"
    U"\u039a\u039c\u039d\u039f\u03a1\u03a4\u03a5\u03a7\u03bd\u03bf";

constexpr CodePointRange kFullWidthAscii{0xff01, 0xff5e};
constexpr CodePointRange kCombiningAccents{0x300, 0x36f};
constexpr CodePointRange kJoiningScripts{0x600, 0xdff};  // Arabic to Sinhala
constexpr CodePointRange kEastAsianScripts{0x3001, 0xd7ff};
constexpr CodePointRange kPrivateUse{0xe000, 0xf8ff};

bool is_pictograph(std::uint32_t point) {
    return CodePointRange{0x2190, 0x2bff}.has(point) || point == 0xfe0f ||
           CodePointRange{0x1f000, 0x1faff}.has(point);
}

// Latin, Greek and Cyrillic letters beyond ASCII.
bool is_cased_letter(std::uint32_t point) {
    return (CodePointRange{0xc0, 0x24f}.has(point) && point != 0xd7 && point != 0xf7) ||
           CodePointRange{0x386, 0x52f}.has(point) || CodePointRange{0x1e00, 0x1fff}.has(point);
}

// Joiners and variation selectors are part of the spelling of emoji, Persian and Indic words.
bool is_part_of_spelling(const RuleElements& rule, std::size_t at) {
    const std::uint32_t point = rule[at].point;
    const std::uint32_t before = rule[at - 1].point;
    const std::uint32_t after = rule[at + 1].point;
    const bool is_joiner = point == 0x200c || point == 0x200d;
    return (is_joiner && kJoiningScripts.has(before) && kJoiningScripts.has(after)) ||
           (point == 0x200d && is_pictograph(before) && is_pictograph(after)) ||
           (point == 0xfe0f && is_pictograph(before));
}

// The index of the bracket that closes the class.
std::size_t end_of_class(const RuleElements& rule, std::size_t member) {
    while (rule[member].is_in_class) {
        ++member;
    }
    return member;
}

// Whether the rule accepts the ASCII character too, as a member of the same class.
bool class_also_has(const RuleElements& rule, std::size_t member, std::string_view ascii) {
    const std::size_t end = end_of_class(rule, member);
    for (std::size_t at = end - 1; end > member && rule[at].is_in_class; --at) {
        if (is_ascii_among(rule[at].point, ascii) || (ascii == " " && rule[at].text == "\\s")) {
            return true;
        }
    }
    return false;
}

struct CharacterProblem {
    std::string description;  // follows the character's code point
    std::string fix;
    std::string intended{};  // as in RuleMistake
};

using MaybeCharacterProblem = std::optional<CharacterProblem>;

MaybeCharacterProblem hidden_character(const RuleElements& rule, std::size_t at) {
    const std::uint32_t point = rule[at].point;
    if (point == 0xfeff) {
        return {{"is a byte order mark, as from concatenated files",
                 "delete it",
                 rule.replaced(at, at + 1, "")}};
    }
    const auto has_point = [point](const CodePointRange& range) { return range.has(point); };
    if (std::ranges::any_of(kInvisibleCharacters, has_point) && !is_part_of_spelling(rule, at)) {
        return {{"is an invisible character that a message must contain too",
                 "delete it",
                 rule.replaced(at, at + 1, "")}};
    }
    if (point == 0xfffd || kPrivateUse.has(point)) {
        return {{"is left from a wrong conversion between encodings", "retype the text"}};
    }
    if (kCombiningAccents.has(point) && rule[at - 1].kind == RuleElementKind::bare) {
        return {{"is a combining accent, which does not match the usual precomposed letter",
                 "retype the letter"}};
    }
    return std::nullopt;
}

MaybeCharacterProblem substituted_character(const RuleElements& rule, std::size_t at) {
    const std::uint32_t point = rule[at].point;
    const auto instead_of = [&](std::string_view name, std::string_view ascii) {
        const std::string plain = ascii == " " ? "a plain space" : std::string(ascii);
        return class_also_has(rule, at, ascii)
                   ? MaybeCharacterProblem()
                   : CharacterProblem{"is " + std::string(name) + " and does not act as " + plain,
                                      "retype it in ASCII or delete it",
                                      rule.replaced(at, at + 1, ascii)};
    };
    for (const AsciiSubstitute& substitute : kAsciiSubstitutes) {
        if (substitute.points.find(point) != std::u32string_view::npos) {
            return instead_of(substitute.name, substitute.ascii);
        }
    }
    if (kFullWidthAscii.has(point)) {
        const char ascii = static_cast<char>(point - kFullWidthAscii.first + '!');
        const bool is_prose = is_ascii_among(static_cast<unsigned char>(ascii), "!(),:;?~") &&
                              (kEastAsianScripts.has(rule[at - 1].point) ||
                               kEastAsianScripts.has(rule[at + 1].point));
        return is_prose ? std::nullopt : instead_of("a full-width character", {&ascii, 1});
    }
    if (kLatinLookAlikes.find(point) != std::u32string_view::npos &&
        (rule.is(at - 1, kRuleLetters) || rule.is(at + 1, kRuleLetters))) {
        return {{"is a Cyrillic or Greek letter in a Latin word", "retype the word"}};
    }
    return std::nullopt;
}

// Without the flag utf8, Hyperscan reads a character as a sequence of unrelated bytes.
MaybeCharacterProblem character_as_bytes(const RuleElements& rule, std::size_t at) {
    const std::string fix = "add utf8 to the policy's flags";
    const RuleElement& element = rule[at];
    if (element.is_in_class) {
        const bool is_in_range = rule.is_member(at - 1, "-") || rule.is_member(at + 1, "-");
        if (is_in_range || !rule.is(end_of_class(rule, at) + 1, "+*")) {
            return {{"has several bytes, but the class matches only one", fix}};
        }
        return std::nullopt;
    }
    if (rule.is(at + 1, "?*+") || (rule.is(at + 1, "{") && rule.is(at + 2, kRuleDigits))) {
        return {{"has several bytes, but the quantifier repeats only the last", fix}};
    }
    const bool is_inside_word = rule.is(at - 1, kRuleLetters) || rule.is_escaped(at - 1, "x") ||
                                is_cased_letter(rule[at - 1].point);
    if (element.is_caseless && is_cased_letter(element.point) && !is_inside_word) {
        return {{"matches in this case only, because caseless applies to ASCII letters", fix}};
    }
    return std::nullopt;
}

MaybeCharacterProblem character_problem(const RuleElements& rule, std::size_t at) {
    if (auto problem = hidden_character(rule, at)) {
        return problem;
    }
    if (auto problem = substituted_character(rule, at)) {
        return problem;
    }
    const bool is_letter = is_cased_letter(rule[at].point) ||
                           CodePointRange{0x531, 0x1dff}.has(rule[at].point) ||
                           kEastAsianScripts.has(rule[at].point);
    if (is_letter && (rule.is_escaped(at - 1, "b") || rule.is_escaped(at + 1, "b"))) {
        const std::size_t boundary = rule.is_escaped(at - 1, "b") ? at - 1 : at + 1;
        return {{"is not a word character for \\b, so the word on its own does not match",
                 "delete the \\b next to it",
                 rule.replaced(boundary, boundary + 1, "")}};
    }
    return rule.expression().flags.utf8 ? std::nullopt : character_as_bytes(rule, at);
}

}  // namespace

std::string code_point_name(std::uint32_t point) {
    return std::format("U+{:04X}", point);
}

std::string hex_escape_of(const RuleElement& element, bool is_utf8) {
    std::string escape;
    if (is_utf8 && element.point >= 0x80) {
        escape = std::format("\\x{{{:x}}}", element.point);
    } else {
        const bool has_backslash = element.kind == RuleElementKind::escaped;
        for (const char byte : element.text.substr(has_backslash ? 1 : 0)) {
            escape += std::format("\\x{:02x}", static_cast<unsigned char>(byte));
        }
    }
    return element.kind == RuleElementKind::quoted ? "\\E" + escape + "\\Q" : escape;
}

MaybeRuleMistake find_character_mistake(const RuleElements& rule) {
    for (std::size_t at = 0; at < rule.size(); ++at) {
        const RuleElement& element = rule[at];
        if (element.point < 0x80) {
            continue;
        }
        if (auto problem = character_problem(rule, at)) {
            return RuleMistake{element.text,
                               code_point_name(element.point) + " " + problem->description,
                               std::move(problem->fix),
                               hex_escape_of(element, rule.expression().flags.utf8),
                               std::move(problem->intended)};
        }
    }
    return std::nullopt;
}

}  // namespace posthaste::controlplane
