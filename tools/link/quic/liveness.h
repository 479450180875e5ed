// SPDX-License-Identifier: BSD-3-Clause
// Liveness: what silence and the errors of routers say about the peer of a connection. It reads no
// clock.
#pragma once

#include <posthaste.h>

#include <algorithm>
#include <optional>

#include "tools/daemon/events.h"

namespace posthaste::link {

class Liveness {
  public:
    // A packet has come that is no copy of the previous one.
    void heard(Time now) {
        heard_at_ = now;
        waiting_since_.reset();
        gone_since_.reset();
        refusal_.reset();
    }

    // Packets wait for their acknowledgement.
    void waiting(Time now) { waiting_since_ = waiting_since_.value_or(now); }

    // Our own router, or that of the peer, is down or has just started.
    void router_away(Time now) {
        away_at_ = now;
        gone_since_.reset();
    }

    void refused(const ph_refusal& refusal, Time now) {
        if (refusal.kind != PH_REFUSAL_GONE || refusal.error != PH_NO_PROVIDER) {
            dead_since_.reset();
        } else if (!dead_since_ || !gone_since_) {
            dead_since_ = now;
        }
        refusal_ = refusal;
        if (refusal.kind == PH_REFUSAL_AWAY) {
            router_away(now);
        } else if (refusal.kind == PH_REFUSAL_GONE) {
            gone_since_ = gone_since_.value_or(now);
            gone_at_ = now;
        }
    }

    // The last error of a router since the peer was heard.
    [[nodiscard]] const std::optional<ph_refusal>& refusal() const { return refusal_; }

    [[nodiscard]] Duration silence(Time now) const { return now - waiting_since_.value_or(now); }

    // The same, but only since a router was last away.
    [[nodiscard]] Duration unexplained_silence(Time now) const {
        return std::min(silence(now), now - away_at_);
    }

    // For how long routers have said, again and again, that the peer does not exist.
    [[nodiscard]] Duration gone_for() const { return gone_at_ - gone_since_.value_or(gone_at_); }

    // The same, but that its host has closed its port. The end of a lease is only silence.
    [[nodiscard]] Duration dead_for() const {
        return std::min(gone_for(), gone_at_ - dead_since_.value_or(gone_at_));
    }

    // Whether bytes that are sent now are likely to arrive.
    [[nodiscard]] bool is_fresh(Time now) const { return !refusal_ && now - heard_at_ < 500ms; }

  private:
    Time heard_at_;
    Time away_at_;
    Time gone_at_;
    std::optional<Time> waiting_since_;
    std::optional<Time> gone_since_;
    std::optional<Time> dead_since_;
    std::optional<ph_refusal> refusal_;
};

}  // namespace posthaste::link
