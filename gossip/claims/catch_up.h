// SPDX-License-Identifier: BSD-3-Clause
// CatchUp: the live routers whose keyspaces are or may be newer than this router's copies, and
// when a keyspace that did not fit may be pulled again. Pure. Control thread only.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "gossip/claims/claim_store.h"

namespace posthaste::gossip::claims {

class CatchUp {
  public:
    struct Lag {
        std::optional<Position> latest{};  // nullopt: no peer has listed the keyspace yet
        unsigned refusals = 0;             // consecutive ranges for which the store had no room
        std::uint64_t retry_ms = 0;
        std::uint32_t room = 0;  // of the store at the last refusal, in records
    };

    explicit CatchUp(const ClaimStore& store) : store_(store) {}

    // Call this when the router's membership has changed.
    void follow_member(RouterId router);
    // A peer has the router's keyspace at this position.
    void hear(RouterId router, const Position& at);
    // The router itself is at this position, so no higher one that others reported can be reached.
    void hear_owner(RouterId router, const Position& at);
    // A range of the router's keyspace was applied.
    void note_progress(RouterId router);
    // The store had no room for a range, of which `records` had arrived.
    void note_refusal(RouterId router, std::uint64_t records, std::uint64_t now_ms);

    [[nodiscard]] bool may_pull(RouterId router, std::uint64_t now_ms) const;
    // Whether the claims of a live router are missing for lack of room.
    [[nodiscard]] bool has_refused() const;

    [[nodiscard]] const std::map<RouterId, Lag>& lags() const noexcept { return lags_; }

  private:
    void drop_reached(std::map<RouterId, Lag>::iterator lag);

    const ClaimStore& store_;
    std::map<RouterId, Lag> lags_;
};

}  // namespace posthaste::gossip::claims
