// SPDX-License-Identifier: BSD-3-Clause
// Expression: a regular expression over payloads, with limits that bound its cost.
//
// The syntax is Hyperscan's: PCRE without back references, lookaround and control verbs. Compiling
// and scanning is done by routing/policy/policy_set.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace posthaste::routing {

struct ExpressionFlags {
    bool caseless = false;   // ignores case
    bool multiline = false;  // ^ and $ also match at line ends
    bool dotall = false;     // . also matches line ends
    bool utf8 = false;       // characters are UTF-8 instead of bytes

    friend bool operator==(const ExpressionFlags&, const ExpressionFlags&) = default;
};

struct Expression {
    std::string text;
    ExpressionFlags flags;

    friend bool operator==(const Expression&, const Expression&) = default;
};

inline constexpr std::size_t kExpressionBytesMax = 512;

// Hyperscan keeps up to 512 states of an automaton in registers. Above that, or with longer bounded
// repeats, one expression may cost as much per byte as all others together.
inline constexpr std::size_t kExpressionPositionsMax = 512;

// In UTF-8 mode a property such as \p{L} stands for hundreds of character ranges. Expressions with
// a few of them take Hyperscan up to 3 s to compile (\w\p{L}\h; \p{C}{8} 1.4 s), and \p{L}{99}
// would take 9 s.
inline constexpr std::size_t kPropertyPositions = 64;

// Number of positions of an expression when its bounded repeats are written out: "a(bc){3}" has 7.
// A class counts as one. In UTF-8 mode it counts as four, the most bytes of a character; the bytes
// of each non-ASCII or numeric character in it, and each property, are added. Accepts any text; for
// an invalid expression the number has no meaning. Saturates.
[[nodiscard]] std::size_t expression_positions(std::string_view text, bool utf8) noexcept;

// Why the expression is not allowed, or nullopt if it is. The result is the same on every machine.
// Takes time linear in the written-out text. Refuses what Hyperscan does not support, and also:
// - more than kExpressionBytesMax bytes
// - control verbs
// - expressions that match the empty text, and so every payload
// - more than kExpressionPositionsMax positions, or a match that may be at least so long
[[nodiscard]] std::optional<std::string> refuse_expression(const Expression& expression);

// False: the expression has no anchor and no word boundary, so its matches depend on no byte
// outside them. True may be wrong, as for a `$` in a class.
[[nodiscard]] bool may_have_assertion(std::string_view text) noexcept;

// False only if Hyperscan finds none of `^`, `$`, `\A`, `\z` and `\Z` in the expression.
[[nodiscard]] bool may_have_anchor(const Expression& expression);

// False: in multiline mode, each of its anchors matches at every line end. True may be wrong, as
// for a quoted `\A`.
[[nodiscard]] bool may_ignore_line_ends(std::string_view text) noexcept;

// How a match may depend on where the text ends, in rising order. A match of other expressions
// remains one if bytes are appended to the text.
enum class EndDependence : std::uint8_t {
    none,
    after_word,  // `\b`: only if the text ends with a word character
    always,      // `$`, `\z`, `\Z` and `\B`
};

// The result may be too high, as for a `$` in a class.
[[nodiscard]] EndDependence end_dependence_of(std::string_view text) noexcept;

// Flags for Hyperscan. Each expression is reported once per scan.
[[nodiscard]] unsigned hyperscan_flags(const ExpressionFlags& flags) noexcept;

}  // namespace posthaste::routing
