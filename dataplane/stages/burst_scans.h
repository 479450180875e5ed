// SPDX-License-Identifier: BSD-3-Clause
// BurstScans: scans the messages of a burst for the content policies of one direction, and keeps
// the results in the burst. The policy stages and the copies of a pub/sub message reuse them. Lives
// on the lcore's stack.
#pragma once

#include <cstdint>

#include "dataplane/burst/burst.h"
#include "routing/policy/message_search.h"
#include "routing/policy/policy_set.h"

namespace posthaste::dataplane {

// What a port's policies do with a message, in order of increasing severity.
enum class ScanVerdict : std::uint8_t {
    clean,    // no rule matches
    counted,  // passes unchanged; the caller must still count its rule matches
    staged,   // needs the full policy stage, e.g. a policy acts on it, or it is a fragment
};

class BurstScans {
  public:
    BurstScans(Burst& burst,
               const routing::PolicySet& set,
               routing::PolicyDirection direction) noexcept
        : set_(set),
          direction_(direction),
          scanner_(set.scanner(burst.worker)),
          messages_(burst.message),
          scanned_(burst.scanned[static_cast<std::size_t>(direction)]),
          results_(burst.scan[static_cast<std::size_t>(direction)]) {}

    // Scans the message at index `lane` for the policies of `port`, unless an earlier scan covered
    // them. `message` is that message or a copy of it, with contiguous TLVs and payload.
    [[nodiscard]] ScanVerdict verdict(unsigned lane,
                                      std::uint16_t port,
                                      const routing::WireHeader& message) noexcept {
        const routing::PolicyMask at = set_.at(direction_, port);
        if (at != 0 && (message.flags & routing::flag::fragment) != 0) {
            return ScanVerdict::staged;
        }
        const routing::PolicyMask among = set_.about_message(at, message);
        if (among == 0 || message.payload_length == 0) {
            return ScanVerdict::clean;
        }
        routing::ScanResult& result = results_[lane];
        const routing::PolicyMask covered = scanned_.has(lane) ? result.covered : 0;
        if ((among & ~covered) != 0) {
            const auto* const payload =
                reinterpret_cast<const std::uint8_t*>(&message) + message.header_bytes();
            routing::scan_payload(
                scanner_, among | covered, message, {payload, message.payload_length}, result);
            scanned_.set(lane);
        }
        const routing::PolicyMask matched = result.matched & among;
        if (!result.is_complete || (matched & set_.actions().acting()) != 0) {
            return ScanVerdict::staged;
        }
        return matched == 0 ? ScanVerdict::clean : ScanVerdict::counted;
    }

    // Scans these messages together (routing/policy/joined_texts.h), and returns those whose
    // verdict() is then known to be clean. `port_of` takes a lane.
    template <typename PortOf>
    [[nodiscard]] LaneMask find_clean(LaneMask lanes, const PortOf& port_of) noexcept {
        routing::PolicyMask all = 0;
        for (const unsigned lane : lanes) {
            all |= set_.at(direction_, port_of(lane));
        }
        routing::JoinedTexts* texts = all != 0 && lanes.count() > 1 && scanner_.may_join_burst()
                                          ? scanner_.join(all)
                                          : nullptr;
        LaneMask clean;
        LaneMask joined;
        LaneMask exempt;  // no policy applies
        routing::PolicyMask among = 0;
        for (const unsigned lane : texts != nullptr ? lanes : LaneMask()) {
            const auto& message = *reinterpret_cast<const routing::WireHeader*>(messages_[lane]);
            const routing::PolicyMask own =
                set_.about_message(set_.at(direction_, port_of(lane)), message);
            if (own == 0 && (message.flags & routing::flag::fragment) == 0) {
                exempt.set(lane);
            } else if (own != 0 && routing::join_payload(*texts, message)) {
                among |= own;
                joined.set(lane);
            }
            if (texts->is_full() || lanes.bits() >> lane == 1) {
                if (!scanner_.are_joined_texts_clean(among)) [[unlikely]] {
                    scanner_.pause_joining();
                    break;
                }
                for (const unsigned each : joined - clean) {
                    results_[each].set_clean(among);
                }
                clean = joined;
                among = 0;
                texts = scanner_.join(all);
            }
        }
        scanned_ |= clean;
        return clean | exempt;
    }

    // Counts the rule matches of a message whose verdict() is ScanVerdict::counted. Call it only if
    // the policy stage, which also counts them, will not see that message.
    void count(unsigned lane, std::uint16_t port, const routing::WireHeader& message) noexcept {
        routing::count_matches(
            scanner_, set_.about_message(set_.at(direction_, port), message), results_[lane]);
    }

    // Copies the scan result of frame `lane`, if there is one, to frame `copy` of the burst
    // `copies`.
    void share(unsigned lane, Burst& copies, unsigned copy) const noexcept {
        if (scanned_.has(lane)) {
            copies.scanned[static_cast<std::size_t>(direction_)].set(copy);
            copies.scan[static_cast<std::size_t>(direction_)][copy] = results_[lane];
        }
    }

  private:
    const routing::PolicySet& set_;
    routing::PolicyDirection direction_;
    routing::RuleScanner& scanner_;
    const decltype(Burst::message)& messages_;
    LaneMask& scanned_;
    std::array<routing::ScanResult, kBurstMax>& results_;
};

}  // namespace posthaste::dataplane
