// SPDX-License-Identifier: BSD-3-Clause
// LoadResend: reads the loads of this router's agents again, for a peer that may have missed some.
// Loads have no version, so digests do not show a missed one. Control thread only.
#pragma once

#include <cstdint>
#include <optional>

#include "gossip/claims/message.h"

namespace posthaste::gossip::claims {

class LoadResend {
  public:
    // A resend starts at least `interval_ms` after the previous one has sent its last loads.
    LoadResend(ClaimStore& store, std::uint64_t interval_ms)
        : store_(store), interval_ms_(interval_ms) {}

    void request() noexcept { is_requested_ = true; }

    [[nodiscard]] bool is_pending() const noexcept { return is_requested_ || reader_; }

    // The next slice, if one is due. The peer has our keyspace up to `pushed`.
    [[nodiscard]] std::optional<LoadUpdate> next(const Position& pushed, std::uint64_t now_ms);
    // Ends the resend in progress. Call it before the object is destroyed.
    void stop();

  private:
    ClaimStore& store_;
    std::uint64_t interval_ms_;
    bool is_requested_ = false;
    std::uint64_t next_ms_ = 0;                       // the earliest start of the next resend
    std::optional<ClaimStore::ReaderNumber> reader_;  // of the resend in progress
    Position to_;                                     // our position at its start
};

}  // namespace posthaste::gossip::claims
