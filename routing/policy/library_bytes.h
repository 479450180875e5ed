// SPDX-License-Identifier: BSD-3-Clause
// The bytes that client libraries add to those of programs, and the rules that would match them.
// The formats are in routing/agent-protocol.md.
#pragma once

#include <cstdint>
#include <span>

#include "routing/frame/client_flags.h"
#include "routing/policy/rule_scanner.h"

namespace posthaste::routing {

// Whether the frame is a report or a probe in exactly the form that libraries send.
[[nodiscard]] bool is_library_frame(const WireHeader& header, RuleScanner::Bytes payload) noexcept;

// Whether a library takes the headers off a message with these flags.
[[nodiscard]] constexpr bool has_library_headers(std::uint16_t flags) noexcept {
    constexpr std::uint16_t kNeeded = flag::acknowledge | flag::headers;
    return (flags & (kNeeded | flag::packed)) == kNeeded;
}

// The names and values, with the NULs between them. `headers` ends with its length. Empty: they are
// malformed.
[[nodiscard]] RuleScanner::Bytes texts_of_headers(RuleScanner::Bytes headers) noexcept;

// Sets the kinds of the scanner's rules, by trying them on samples of binary data.
void find_rule_kinds(RuleScanner& scanner, std::span<RuleFacts> rules);

}  // namespace posthaste::routing
