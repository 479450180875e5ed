// SPDX-License-Identifier: BSD-3-Clause
// Settling: tells whether this router's tables may be incomplete, because agents have not all
// registered again, here or at another router. Control thread only; pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>

namespace posthaste::controlplane {

class Settling {
  public:
    // The time that agents get to register again, and their claims to arrive.
    static constexpr std::uint64_t kSettleMs = 2'500;
    // A router whose seeds do not answer works alone after this time.
    static constexpr std::uint64_t kFirstClaimsMs = 10'000;
    static constexpr std::uint64_t kPauseMs = 1'000;

    // The router has seeds, so other routers will tell it of their agents.
    void expect_claims() noexcept { awaits_claims_ = true; }

    // The workers run. Only the first call counts.
    void note_serving(std::uint64_t now_ms) noexcept { began_ms_ = began_ms_.value_or(now_ms); }

    // Idle agents of a large router notice its restart one after the other. So it stays unsettled
    // for as long as each kSettleMs after its start brings `many` more.
    void note_agents(std::size_t agents, std::size_t many, std::uint64_t now_ms) noexcept {
        constexpr std::uint64_t kReturnMaxMs = 60'000;
        if (!agents_ || agents < *agents_) {
            agents_ = agents;
        } else if (agents >= *agents_ + many && is_unsettled(now_ms) &&
                   now_ms < began_ms_.value_or(now_ms) + kReturnMaxMs) {
            agents_ = agents;
            note_router(now_ms);
        }
    }

    // Another router has connected, or has come into use. Only its own agents may be missing.
    void note_peer(std::optional<std::uint16_t> slot, std::uint64_t now_ms) {
        peers_settled_at_ms_ = now_ms + kSettleMs;
        if (slot) {
            peer_settled_at_ms_[*slot] = peers_settled_at_ms_;
        }
    }

    // Agents of any router may be missing.
    void note_router(std::uint64_t now_ms) noexcept {
        settled_at_ms_ = std::max(settled_at_ms_, now_ms + kSettleMs);
    }

    // All claims of another router have been read anew: it has joined or restarted.
    void note_claims(std::uint64_t now_ms) noexcept {
        if (awaits_claims_) {
            note_router(now_ms);
        }
        awaits_claims_ = false;
        peers_settled_at_ms_ = now_ms + kSettleMs;
    }

    // A router that has given its agents away learns of their moves only from the claims of others.
    // It reaches those routers before it has their claims; `lacks_claims` is that time.
    void note_service(bool gives_agents_away, bool lacks_claims, std::uint64_t now_ms) noexcept {
        misses_moves_ = gives_agents_away || (misses_moves_ && lacks_claims);
        if (misses_moves_) {
            knows_moves_at_ms_ = now_ms + kSettleMs;
            note_router(now_ms);
        }
    }

    // Agents also leave a cut-off router that knows of no better one, if they cannot reach it.
    void note_cut_off(std::uint64_t now_ms) noexcept { knows_moves_at_ms_ = now_ms + kSettleMs; }

    // The control thread runs. If it has stood still, agents may have left for other routers.
    void note_cycle(std::uint64_t now_ms) noexcept {
        if (cycle_ms_ && now_ms >= *cycle_ms_ + kPauseMs) {
            knows_moves_at_ms_ = now_ms + kSettleMs;
            note_router(now_ms);
        }
        cycle_ms_ = now_ms;
    }

    [[nodiscard]] bool may_have_missed_moves(std::uint64_t now_ms) const noexcept {
        return now_ms < knows_moves_at_ms_;
    }

    [[nodiscard]] bool is_unsettled(std::uint64_t now_ms) const noexcept {
        return now_ms < peers_settled_at_ms_ || is_itself_unsettled(now_ms);
    }

    [[nodiscard]] bool is_peer_unsettled(std::uint16_t slot, std::uint64_t now_ms) const {
        const auto found = peer_settled_at_ms_.find(slot);
        return found != peer_settled_at_ms_.end() && now_ms < found->second;
    }

    [[nodiscard]] bool has_served_since(std::uint64_t at_ms) const noexcept {
        return began_ms_ && *began_ms_ <= at_ms;
    }

    // Unsettled for another reason than the arrival of a peer.
    [[nodiscard]] bool is_itself_unsettled(std::uint64_t now_ms) const noexcept {
        return !began_ms_ || now_ms < settled_at_ms_ ||
               now_ms < *began_ms_ + (awaits_claims_ ? kFirstClaimsMs : kSettleMs);
    }

  private:
    std::optional<std::uint64_t> began_ms_;
    std::optional<std::uint64_t> cycle_ms_;
    std::optional<std::size_t> agents_;  // when they last counted as many more
    std::uint64_t settled_at_ms_ = 0;
    std::uint64_t peers_settled_at_ms_ = 0;
    std::map<std::uint16_t, std::uint64_t> peer_settled_at_ms_;  // by slot
    std::uint64_t knows_moves_at_ms_ = 0;
    bool awaits_claims_ = false;
    bool misses_moves_ = false;
};

}  // namespace posthaste::controlplane
