// SPDX-License-Identifier: BSD-3-Clause
// Searches what receivers will take for messages: a payload, its data before the headers, the
// records of a pack, or fragments in the order of their indices. The formats are in
// routing/agent-protocol.md.
#pragma once

#include <cstdint>
#include <vector>

#include "routing/frame/message.h"
#include "routing/policy/long_messages.h"
#include "routing/policy/rule_scanner.h"

namespace posthaste::routing {

// Searches a whole payload, by the flags of its frame; the caller has called RuleScanner::begin().
// All records of a pack get the strictest of their verdicts: drop, then redirect, then mirror.
// Returns the policies that must not decide because of that.
[[nodiscard]] PolicyMask search_payload(RuleScanner& scanner,
                                        const PolicyActions& actions,
                                        PolicyMask among,
                                        std::uint16_t flags,
                                        RuleScanner::Bytes payload) noexcept;

// How policies read the payload of a frame that is not a fragment.
enum class PayloadForm : std::uint8_t {
    message,  // see search_payload()
    library,  // an ACK or a probe of a client library; only text rules see it
    records,  // a well-formed batch; each record is a message
    invalid,  // a malformed batch for a provider, which is rejected without a scan
};

[[nodiscard]] PayloadForm payload_form(const WireHeader& header,
                                       RuleScanner::Bytes payload) noexcept;

// Scans such a payload for the policies of `among`, and counts nothing.
void scan_payload(RuleScanner& scanner,
                  PolicyMask among,
                  const WireHeader& header,
                  RuleScanner::Bytes payload,
                  ScanResult& result) noexcept;

// Adds what scan_payload() would scan of a message, whose payload follows its header. False: its
// form needs single scans.
[[nodiscard]] bool join_payload(JoinedTexts& texts, const WireHeader& header) noexcept;

// Counts the matches of the policies of `among`. Returns the first rule that it counts, or kNoRule.
std::uint16_t count_matches(RuleScanner& scanner,
                            PolicyMask among,
                            const ScanResult& result) noexcept;

// FragmentSearch: brings the search of a LongMessage forward. One thread uses it.
class FragmentSearch {
  public:
    static constexpr std::size_t kPackBytesMax = 65'536;  // of a pack in fragments

    FragmentSearch(RuleScanner& scanner, const PolicyActions& actions, LongMessages& messages);

    // Whether the fragment can be searched at once, without a copy.
    [[nodiscard]] static bool is_in_turn(const LongMessage& message, std::uint16_t index) noexcept {
        return message.form == 0 && index == message.searched;
    }

    // Notes a new fragment, which is in turn or kept. Searches it if it is in turn.
    void add(LongMessage& message, std::uint16_t index, RuleScanner::Bytes payload) noexcept;

    // Searches a fragment by itself, before its turn. Notes the matches that the whole message is
    // sure to have. Returns the policies that may drop or redirect it.
    [[nodiscard]] PolicyMask search_early(LongMessage& message,
                                          std::uint16_t index,
                                          RuleScanner::Bytes payload) noexcept;

    // Searches the fragment whose turn it is, and does nothing else. `headers`: as in
    // Streams::Piece.
    void search_next(LongMessage& message,
                     RuleScanner::Bytes payload,
                     RuleScanner::Bytes headers = {}) noexcept;

    // Searches kept fragments whose turn has come, but not too many for one call. `keeps`: they
    // are needed afterwards.
    void catch_up(LongMessage& message, bool keeps) noexcept;
    [[nodiscard]] bool is_behind(const LongMessage& message) const noexcept;

  private:
    [[nodiscard]] RuleScanner::Bytes headers_of_next(const LongMessage& message) noexcept;
    void search_pack(LongMessage& message) noexcept;
    void find_data_end(LongMessage& message) noexcept;
    void note_rules(LongMessage& message, PolicyMask among) const noexcept;
    void take_findings(LongMessage& message) noexcept;

    RuleScanner& scanner_;
    PolicyActions actions_;
    LongMessages& messages_;
    std::vector<std::uint8_t> frame_;
    std::vector<std::uint8_t> pack_;  // or the headers of a message
};

}  // namespace posthaste::routing
