// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/completeness/completeness.h"

#include <array>
#include <initializer_list>
#include <ranges>
#include <utility>

namespace posthaste::controlplane {

using routing::Missing;

namespace {

// A router that joins nobody may be the first of its cluster, so a seed then serves alone.
constexpr std::uint64_t kSeedsMs = 5'000;
constexpr std::uint64_t kFirstClaimsMs = 10'000;  // any other router does so after this time
// Readiness waits this long for a router that nobody has heard from. It is starting, or it hangs.
constexpr std::uint64_t kUnheardMs = 100;
// Publishers wait this long for a subscriber whose router is out (routing/pubsub-protocol.md).
constexpr std::uint64_t kSubscriberFailoverMs = 3'500;
constexpr std::uint64_t kInTransitMs = 500;  // evidence is this old on a healthy link, at most
constexpr std::uint64_t kStallMs = 1'000;

std::uint64_t before(std::uint64_t at_ms, std::uint64_t ms) noexcept {
    return at_ms > ms ? at_ms - ms : 1;
}

bool is_heard(const Completeness::Peer& peer, std::uint64_t now_ms) noexcept {
    return peer.heard_ms >= before(now_ms, kInTransitMs);
}

// A router that has failed on the management network counts only while the fabric has its session.
bool is_expected(const Completeness::Peer& peer, std::uint64_t now_ms) noexcept {
    return !peer.is_failed || peer.heard_ms >= before(now_ms, 2 * Completeness::kKnownMs);
}

Missing when(bool holds, Missing cause) noexcept {
    return holds ? cause : Missing::nothing;
}

Missing first_of(std::initializer_list<Missing> causes) noexcept {
    const auto* const found =
        std::ranges::find_if(causes, [](Missing cause) { return cause != Missing::nothing; });
    return found == causes.end() ? Missing::nothing : *found;
}

// A message can have reached a router only while the fabric led there.
auto needed_by_search(std::uint64_t sent_ms, std::uint64_t now_ms) {
    return [=](const Completeness::Peer& peer) {
        const std::uint64_t out_ms = peer.out_since_ms.value_or(UINT64_MAX);
        return out_ms < sent_ms ? 0
                                : std::min({before(sent_ms, 0),
                                            before(now_ms, kInTransitMs),
                                            before(out_ms, Completeness::kKnownMs)});
    };
}

}  // namespace

std::string_view text_of(Missing cause) noexcept {
    constexpr std::array<std::string_view, 7> kTexts{"",
                                                     "this router is starting",
                                                     "another router does not respond",
                                                     "routes are still being installed",
                                                     "a table of this router is full",
                                                     "providers are failing over",
                                                     "this router has restarted"};
    return kTexts[std::to_underlying(cause)];
}

void Completeness::note_serving(bool has_sessions, std::uint64_t now_ms) noexcept {
    if (!began_ms_) {
        began_ms_ = now_ms;
        has_sessions_ = has_sessions;
        agents_back_at_ms_ = has_sessions ? 0 : now_ms + kSettleMs;
        unsettle(now_ms);
    }
}

void Completeness::note_agents(std::size_t agents,
                               std::size_t many,
                               std::uint64_t now_ms) noexcept {
    if (!agents_ || agents < *agents_) {
        agents_ = agents;
    } else if (agents >= *agents_ + many && is_unsettled(now_ms) &&
               now_ms < began_ms_.value_or(now_ms) + kPatienceMs) {
        agents_ = agents;
        unsettle(now_ms);
        agents_back_at_ms_ = now_ms < agents_back_at_ms_ ? settled_at_ms_ : agents_back_at_ms_;
    }
}

void Completeness::note_peer(std::optional<std::uint16_t> slot, std::uint64_t now_ms) {
    peers_settled_at_ms_ = now_ms + kSettleMs;
    if (slot) {
        peer_settled_at_ms_[*slot] = peers_settled_at_ms_;
    }
}

void Completeness::note_claims(std::uint64_t now_ms) noexcept {
    if (!std::exchange(has_claims_, true) && cluster_.join.has_seeds) {
        unsettle(now_ms);
    }
    peers_settled_at_ms_ = now_ms + kSettleMs;
}

void Completeness::note_service(bool gives_agents_away,
                                bool lacks_claims,
                                std::uint64_t now_ms) noexcept {
    misses_moves_ = gives_agents_away || (misses_moves_ && lacks_claims);
    if (misses_moves_) {
        note_cut_off(now_ms);
        unsettle(now_ms);
    }
}

void Completeness::note_cycle(std::uint64_t now_ms) noexcept {
    if (cycle_ms_ && now_ms >= *cycle_ms_ + kStallMs) {
        note_cut_off(now_ms);
        unsettle(now_ms);
    }
    cycle_ms_ = now_ms;
}

bool Completeness::is_itself_unsettled(std::uint64_t now_ms) const noexcept {
    return !began_ms_ || now_ms < settled_at_ms_ ||
           (cluster_.join.has_seeds && !has_claims_ && now_ms < *began_ms_ + kFirstClaimsMs);
}

// A router that serves alone counts as joined.
bool Completeness::has_joined(std::uint64_t now_ms) const noexcept {
    const Join& join = cluster_.join;
    return !join.has_seeds || join.has_routes ||
           (!join.knows_routers && join.refusal.empty() && join.may_be_first &&
            now_ms >= began_ms_.value_or(now_ms) + kSeedsMs);
}

std::string Completeness::why_not_joined(std::uint64_t now_ms) const {
    const Join& join = cluster_.join;
    if (has_joined(now_ms)) {
        return has_started_
                   ? ""
                   : "it waits up to 60 s until its tables have the routes of all other routers";
    }
    if (join.knows_routers) {
        return has_started_
                   ? ""
                   : "it knows other routers, but has not received their routes; see their logs";
    }
    if (!join.refusal.empty()) {
        return join.refusal;
    }
    return join.may_be_first ? "it waits 5 s for its seeds, and then serves alone"
                             : "it has received no routes from a seed; to let it serve alone, add "
                               "it to [cluster] seeds";
}

bool Completeness::delays_start(const Peer& peer, std::uint64_t now_ms) const noexcept {
    return peer.installed_ms < before(now_ms, kKnownMs) &&
           (is_heard(peer, now_ms) || peer.behind_ms >= cluster_.installed_ms ||
            now_ms < peer.since_ms + kUnheardMs);
}

bool Completeness::is_lagging(const Peer& peer, std::uint64_t now_ms) const noexcept {
    return !cluster_.refuses_claims &&
           now_ms >= std::max({before(peer.current_ms, kKnownMs), peer.since_ms, peer.session_ms}) +
                         kLastingMs &&
           (is_heard(peer, now_ms) || peer.behind_ms >= before(now_ms, kInTransitMs));
}

void Completeness::update(std::uint64_t now_ms) {
    std::uint64_t evidence_ms = UINT64_MAX;
    bool awaits = false;
    bool is_behind = false;
    restarting_.clear();
    for (Peer& peer : cluster_.peers | std::views::values) {
        peer.current_ms = peer.installed_ms >= before(now_ms, kKnownMs) ? now_ms : peer.current_ms;
        if (peer.slot && peer.installed_ms < peer.session_ms) {
            restarting_.insert(*peer.slot);
        }
        awaits = awaits || delays_start(peer, now_ms);
        is_behind = is_behind || peer.behind_ms == now_ms;
        if (is_expected(peer, now_ms)) {
            evidence_ms = std::min(evidence_ms, peer.installed_ms);
        }
        if (peer.current_ms != now_ms && peer.behind_ms == now_ms && !cluster_.refuses_claims &&
            now_ms < std::max(peer.current_ms, peer.since_ms) + kPatienceMs) {
            note_peer(peer.slot, now_ms);
        }
    }
    if (!has_started_ && (has_joined(now_ms) || cluster_.refuses_claims)) {
        joined_ms_ = joined_ms_.value_or(now_ms);
        has_started_ = now_ms >= *joined_ms_ + kPatienceMs ||
                       (!awaits && !cluster_.refuses_claims && !cluster_.lacks_routes);
        if (awaits && is_behind && !cluster_.refuses_claims) {
            unsettle(now_ms);
        }
    }
    const auto until_ms = static_cast<std::uint32_t>(evidence_ms + kKnownMs) | 1U;
    left_out_.for_workers()->set(for_list({}, false, now_ms, now_ms),
                                 evidence_ms == UINT64_MAX ? 0 : until_ms);
}

bool Completeness::is_seeking(std::uint64_t wait_ms, std::uint64_t now_ms) const noexcept {
    return !has_started_ && !has_joined(now_ms) && cluster_.peers.empty() &&
           now_ms < began_ms_.value_or(now_ms) + wait_ms;
}

Missing Completeness::of_tables(const Name& name, std::uint64_t now_ms) const {
    if (name.lacks_patterns || (!name.text.empty() && left_out_.may_match(name.text)) ||
        cluster_.refuses_claims || cluster_.refuses_routers) {
        return Missing::table_full;
    }
    if (is_seeking(kFirstClaimsMs, now_ms) || cluster_.awaits_known_routers) {
        return Missing::starting;
    }
    return name.is_unindexed ? Missing::lagging : Missing::nothing;
}

Missing Completeness::of_peers(const auto& needed_ms, std::uint64_t now_ms) const {
    Missing cause = Missing::nothing;
    for (const Peer& peer : cluster_.peers | std::views::values) {
        if (is_expected(peer, now_ms) && peer.installed_ms < needed_ms(peer)) {
            if (!is_heard(peer, now_ms)) {
                return Missing::silent;
            }
            cause = Missing::lagging;
        }
    }
    return cause;
}

Missing Completeness::for_list(const Name& name,
                               bool of_subscribers,
                               std::uint64_t called_ms,
                               std::uint64_t now_ms) const {
    const auto needed_ms = [&](const Peer&) { return before(called_ms, kKnownMs); };
    const std::uint64_t failover_ms = of_subscribers ? kSubscriberFailoverMs : kSettleMs;
    return first_of(
        {name.is_local ? Missing::nothing : of_tables(name, now_ms),
         name.is_local ? Missing::nothing : of_peers(needed_ms, now_ms),
         when(of_subscribers ? is_seeking(kPatienceMs, now_ms) : now_ms < agents_back_at_ms_,
              Missing::starting),
         when(name.has_unreachable, Missing::silent),
         when(name.lost_ms > before(now_ms, failover_ms), Missing::failing_over)});
}

Missing Completeness::for_search(const Name& name,
                                 std::uint64_t sent_ms,
                                 std::uint64_t now_ms) const {
    const bool is_older = !has_sessions_ && !has_served_since(sent_ms);
    return first_of({of_tables(name, now_ms),
                     of_peers(needed_by_search(sent_ms, now_ms), now_ms),
                     when(is_older && is_itself_unsettled(now_ms), Missing::starting),
                     when(is_older, Missing::restarted)});
}

void Completeness::mark_doubtful(routing::RouterMask& routers,
                                 std::uint64_t sent_ms,
                                 std::uint64_t now_ms) const {
    for (const auto& [slot, settled_at_ms] : peer_settled_at_ms_) {
        if (now_ms < settled_at_ms) {
            routers.set_out(slot, true);
        }
    }
    const auto needed_ms = needed_by_search(sent_ms, now_ms);
    for (const Peer& peer : cluster_.peers | std::views::values) {
        if (peer.slot && is_expected(peer, now_ms) && peer.installed_ms < needed_ms(peer)) {
            routers.set_out(*peer.slot, true);
        }
    }
}

}  // namespace posthaste::controlplane
