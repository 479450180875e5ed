// SPDX-License-Identifier: BSD-3-Clause
// RuleElements: a content policy's expression, split into characters and escapes. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "routing/policy/expression.h"

namespace posthaste::controlplane {

enum class RuleElementKind : std::uint8_t {
    none,     // beyond either end of the expression
    bare,     // a character as it was typed, which may be an operator
    escaped,  // a backslash and what belongs to it: \. \d \x41 \p{L}
    quoted,   // a character between \Q and \E
};

struct RuleElement {
    RuleElementKind kind = RuleElementKind::none;
    std::string_view text;     // a part of the expression
    std::uint32_t point = 0;   // of an escape: the character after the backslash
    bool is_in_class = false;  // between the brackets of a class
    bool is_caseless = false;
    bool is_extended = false;  // (?x) applies, so Hyperscan ignores blanks
};

// Accepts any text. (?#comments) and settings such as (?i) yield no element. An index may be out of
// range, including one that has wrapped below 0.
class RuleElements {
  public:
    // `expression` must outlive the object.
    explicit RuleElements(const routing::Expression& expression);

    [[nodiscard]] const routing::Expression& expression() const { return expression_; }

    [[nodiscard]] std::size_t size() const { return elements_.size(); }

    [[nodiscard]] const RuleElement& operator[](std::size_t at) const;

    // Whether the element is one of the ASCII characters in `set`: bare and outside a class, bare
    // and inside a class, or escaped and outside a class.
    [[nodiscard]] bool is(std::size_t at, std::string_view set) const;
    [[nodiscard]] bool is_member(std::size_t at, std::string_view set) const;
    [[nodiscard]] bool is_escaped(std::size_t at, std::string_view set) const;

    // Whether the bare characters from `at` on, outside a class, begin with `word`.
    [[nodiscard]] bool spells(std::size_t at, std::string_view word) const;

    // The first index from `at` on for which is() is false.
    [[nodiscard]] std::size_t skip(std::size_t at, std::string_view set) const;

    // The source text of the elements from `first` up to, but not including, `end`.
    [[nodiscard]] std::string_view text(std::size_t first, std::size_t end) const;

    // The source text after the element `left` and before `right`, including any (?i). Both must
    // exist, in this order.
    [[nodiscard]] std::string between(std::size_t left, std::size_t right) const;

    // The whole expression, with `replacement` in place of text(first, end), which must not be
    // empty.
    [[nodiscard]] std::string replaced(std::size_t first,
                                       std::size_t end,
                                       std::string_view replacement) const;

  private:
    const routing::Expression& expression_;
    std::vector<RuleElement> elements_;
};

inline constexpr std::string_view kRuleBlanks = " \t";
inline constexpr std::string_view kRuleAlphanumerics =
    "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
inline constexpr std::string_view kRuleDigits = kRuleAlphanumerics.substr(0, 10);
inline constexpr std::string_view kRuleLetters = kRuleAlphanumerics.substr(10);
inline constexpr std::string_view kRuleHexDigits = "0123456789abcdefABCDEF";

// Whether the code point is one of the ASCII characters in `set`.
[[nodiscard]] constexpr bool is_ascii_among(std::uint32_t point, std::string_view set) {
    return point < 0x80 && set.find(static_cast<char>(point)) != std::string_view::npos;
}

}  // namespace posthaste::controlplane
