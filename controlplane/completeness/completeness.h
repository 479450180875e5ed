// SPDX-License-Identifier: BSD-3-Clause
// Completeness: what this router may be missing. An answer is incomplete unless there is evidence
// that it is complete. Modules report facts; queries, errors, readiness and alerts read the result.
// A state machine: time is an argument. Control thread only.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "controlplane/completeness/left_out_offers.h"
#include "gossip/claims/identity.h"
#include "routing/lookup/router_mask.h"

namespace posthaste::controlplane {

class Completeness {
  public:
    // An answer covers the offers that were made this long before the call.
    static constexpr std::uint64_t kKnownMs = 1'000;
    // The time that agents get to register again, and their claims to arrive.
    static constexpr std::uint64_t kSettleMs = 2'500;
    // The longest wait for missing claims before this router is ready.
    static constexpr std::uint64_t kPatienceMs = 60'000;
    // A lag that lasts this long fails the health check.
    static constexpr std::uint64_t kLastingMs = 5'000;

    // The evidence about another router that has not left. A time of 0 means never.
    struct Peer {
        std::uint64_t since_ms = 0;       // when it became known
        std::uint64_t session_ms = 0;     // since when it has had its session, if it has one
        std::uint64_t heard_ms = 0;       // when it last sent anything
        std::uint64_t behind_ms = 0;      // when the copy of its claims was last known to be old
        std::uint64_t installing_ms = 0;  // the next `installed_ms`
        std::uint64_t installed_ms = 0;   // workers have all that it had claimed by then
        std::uint64_t current_ms = 0;     // when that was last recent enough for a list
        std::optional<std::uint16_t> slot{};
        std::optional<std::uint64_t> out_since_ms{};  // when the fabric stopped leading to it
        bool is_failed = false;                       // on the management network
    };

    struct Join {
        bool has_seeds = false;
        bool has_routes = false;     // it has read the claims of a member
        bool knows_routers = false;  // it has met a member, and knows a live router
        bool may_be_first = false;   // it is a seed
        std::string refusal{};       // a seed's reason to refuse it
    };

    using Peers = std::map<gossip::claims::RouterId, Peer>;

    struct Cluster {
        Join join{};
        Peers peers{};
        std::uint64_t installed_ms = 0;     // workers have all claims that were read by then
        bool refuses_claims = false;        // the table of claims is full
        bool refuses_routers = false;       // the table of routers is full
        bool lacks_routes = false;          // some agents have no route or no offers here
        bool awaits_known_routers = false;  // peers of the previous run are not found yet
    };

    // What the capability index knows about a name.
    struct Name {
        std::string_view text{};       // empty: any name that no left-out offer matches
        std::uint64_t lost_ms = 0;     // when it last lost a provider with its router
        bool is_unindexed = false;     // its set is missing or out of date
        bool lacks_patterns = false;   // a limit has left matching patterns out of its set
        bool has_unreachable = false;  // the list omits a provider at a live router
        bool is_local = false;         // only providers at this router are wanted
    };

    // --- facts ---
    // Call update() after a change.
    [[nodiscard]] Cluster& cluster() { return cluster_; }

    [[nodiscard]] auto& left_out(this auto& self) noexcept { return self.left_out_; }

    // A publisher has got a list that counts as complete.
    void note_list(std::uint64_t now_ms) noexcept { listed_ms_ = now_ms; }

    // The workers run. Only the first call counts. `has_sessions`: those of the previous run.
    void note_serving(bool has_sessions, std::uint64_t now_ms) noexcept;
    // Idle agents of a large router notice its restart one after the other. So it stays unsettled
    // for as long as each kSettleMs after its start brings `many` more.
    void note_agents(std::size_t agents, std::size_t many, std::uint64_t now_ms) noexcept;
    // Another router has connected, or has come into use. Only its own agents may be missing.
    void note_peer(std::optional<std::uint16_t> slot, std::uint64_t now_ms);
    // All claims of another router have been read anew: it has joined or restarted.
    void note_claims(std::uint64_t now_ms) noexcept;
    // A router that has given its agents away learns of their moves only from the claims of others.
    // It reaches those routers before it has their claims; `lacks_claims` is that time.
    void note_service(bool gives_agents_away, bool lacks_claims, std::uint64_t now_ms) noexcept;
    // The control thread runs. If it has stalled, agents may have left for other routers.
    void note_cycle(std::uint64_t now_ms) noexcept;

    // Agents also leave a cut-off router that knows of no better one, if they cannot reach it.
    void note_cut_off(std::uint64_t now_ms) noexcept { knows_moves_at_ms_ = now_ms + kSettleMs; }

    // Advances the startup, and tells the workers what is missing for all names.
    void update(std::uint64_t now_ms);

    // --- answers ---
    // For a call that began at `called_ms`. Subscribers that must register again notice that
    // themselves, so a list of subscribers does not wait for them.
    [[nodiscard]] routing::Missing for_list(const Name& name,
                                            bool of_subscribers,
                                            std::uint64_t called_ms,
                                            std::uint64_t now_ms) const;
    // For a search for the provider that has a message from `sent_ms`.
    [[nodiscard]] routing::Missing for_search(const Name& name,
                                              std::uint64_t sent_ms,
                                              std::uint64_t now_ms) const;
    // Marks the routers that may have given such a message to a provider that is not known here.
    void mark_doubtful(routing::RouterMask& routers,
                       std::uint64_t sent_ms,
                       std::uint64_t now_ms) const;

    [[nodiscard]] const Peers& peers() const noexcept { return cluster_.peers; }

    // The time of the last note_list(); 0: never.
    [[nodiscard]] std::uint64_t listed_ms() const noexcept { return listed_ms_; }

    // The startup is over: all claims were installed once, or the wait for that has ended.
    [[nodiscard]] bool has_started() const noexcept { return has_started_; }

    // Whether the peer responds, but its evidence has been too old for kLastingMs.
    [[nodiscard]] bool is_lagging(const Peer& peer, std::uint64_t now_ms) const noexcept;

    // Whether claims that were read have waited for kLastingMs to be installed.
    [[nodiscard]] bool is_slow_to_install(std::uint64_t now_ms) const noexcept {
        return now_ms >= std::max(cluster_.installed_ms, began_ms_.value_or(now_ms)) + kLastingMs;
    }

    // Whether the router in the slot may have restarted since its claims were last installed.
    [[nodiscard]] bool may_have_restarted(std::uint16_t slot) const {
        return restarting_.contains(slot);
    }

    // Why this router is not ready, as a sentence for the operator; empty: it is.
    [[nodiscard]] std::string why_not_joined(std::uint64_t now_ms) const;

    [[nodiscard]] bool may_have_missed_moves(std::uint64_t now_ms) const noexcept {
        return now_ms < knows_moves_at_ms_;
    }

    // Agents may not all have registered again, here or at another router.
    [[nodiscard]] bool is_unsettled(std::uint64_t now_ms) const noexcept {
        return now_ms < peers_settled_at_ms_ || is_itself_unsettled(now_ms);
    }

    // Unsettled for another reason than the arrival of a peer.
    [[nodiscard]] bool is_itself_unsettled(std::uint64_t now_ms) const noexcept;

    // Callers clamp times before the start of the clock to 0, so an equal time does not count.
    [[nodiscard]] bool has_served_since(std::uint64_t at_ms) const noexcept {
        return began_ms_ && *began_ms_ < at_ms;
    }

  private:
    void unsettle(std::uint64_t now_ms) noexcept { settled_at_ms_ = now_ms + kSettleMs; }

    [[nodiscard]] bool has_joined(std::uint64_t now_ms) const noexcept;
    // Whether it has met nobody, and has looked for its seeds for less than `wait_ms`.
    [[nodiscard]] bool is_seeking(std::uint64_t wait_ms, std::uint64_t now_ms) const noexcept;
    [[nodiscard]] bool delays_start(const Peer& peer, std::uint64_t now_ms) const noexcept;
    // What is missing without regard to single peers.
    [[nodiscard]] routing::Missing of_tables(const Name& name, std::uint64_t now_ms) const;
    // What is missing of the offers that peers had by the time that `needed_ms` gives for each.
    [[nodiscard]] routing::Missing of_peers(const auto& needed_ms, std::uint64_t now_ms) const;

    Cluster cluster_;
    LeftOutOffers left_out_;
    std::optional<std::uint64_t> began_ms_;
    std::optional<std::uint64_t> joined_ms_;
    std::optional<std::uint64_t> cycle_ms_;
    std::optional<std::size_t> agents_;             // when they last counted as many more
    std::uint64_t agents_back_at_ms_ = UINT64_MAX;  // those of the previous run
    std::uint64_t settled_at_ms_ = 0;
    std::uint64_t peers_settled_at_ms_ = 0;
    std::map<std::uint16_t, std::uint64_t> peer_settled_at_ms_;  // by slot
    std::set<std::uint16_t> restarting_;                         // slots
    std::uint64_t knows_moves_at_ms_ = 0;
    std::uint64_t listed_ms_ = 0;
    bool has_sessions_ = false;
    bool has_claims_ = false;  // of any other router, since the start
    bool has_started_ = false;
    bool misses_moves_ = false;
};

// The cause as a sentence for an agent.
[[nodiscard]] std::string_view text_of(routing::Missing cause) noexcept;

}  // namespace posthaste::controlplane
