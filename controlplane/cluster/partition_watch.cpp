// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/cluster/partition_watch.h"

#include <algorithm>

#include "controlplane/cluster/route_evidence.h"
#include "controlplane/config/endpoint_text.h"
#include "routing/base/hex_text.h"

namespace posthaste::controlplane {

namespace {

using gossip::claims::Membership;
using gossip::claims::RouterId;

constexpr std::uint64_t kUnconfirmedMs = 1'250;  // without a reply; then an outage has begun
constexpr std::uint64_t kUnpushedMs = 350;       // an echo may overtake a claim by so much
// By then a returning router knows which claims it lacks, and gives no list without them.
constexpr std::uint64_t kCompareClaimsMs = 2'000;
// The peers of the previous run get this long to reply. Their publishers wait a little longer.
constexpr std::uint64_t kRejoinMs = 3'000;
// Routers see the end of a partition up to this much apart.
constexpr std::uint64_t kSameEndMs = 1'500;
constexpr std::uint64_t kNoticeDelayMs = 1'000;  // in clients; so a notice covers that time too
constexpr std::size_t kOffersKeptMax = 4'096;    // after more, all subscribers get a notice

}  // namespace

PartitionWatch::PartitionWatch(const Parts& parts) : parts_(parts) {
    const std::string text = parts.store.note(StoredNote::peer_history).value_or("");
    if (!text.empty()) {
        previous_ = PeerHistory::of_text(text);
        const std::uint64_t wall_ms = parts.clock.now_ms() + parts.clock.wall_ahead_ms();
        for (const auto& [router, kept] : previous_->peers) {
            if (kept.lost_wall_ms == 0 ||
                wall_ms < kept.lost_wall_ms + parts.config.cluster.forget_ms) {
                peers_[router] = {.kept = kept, .misses_all = kept.lost_wall_ms != 0};
            }
        }
    }
    parts.completeness.cluster().awaits_known_routers = !peers_.empty();
}

void PartitionWatch::follow(const RouterMember& router, std::uint64_t now_ms) {
    Peer& peer = peers_[router.id];
    peer.kept.introduction = hex_of_bytes(parts_.cluster.introduction_of(router.name, now_ms));
    peer.has_left = router.membership == Membership::forgotten ||
                    (router.membership == Membership::out && !router.failed);
    has_changed_ = true;
    if (router.membership != Membership::alive) {
        peer.out_since_ms = peer.out_since_ms.value_or(now_ms);
        peer.misses_all = peer.misses_all || !peer.has_left;
    }
    if (router.membership == Membership::forgotten) {
        static_cast<void>(watch(router.id, peer, now_ms));
        peers_.erase(router.id);
    }
}

void PartitionWatch::note_session(RouterId router, std::uint64_t now_ms) {
    Peer& peer = peers_[router];  // a new one has been missing from all lists
    peer.session_ms = now_ms;
    const auto out_since_ms = std::exchange(peer.out_since_ms, std::nullopt);
    // The previous run does not tell when it gave its last list.
    const bool was_missed = out_since_ms == 0 && previous_ && previous_->may_have_missed(router);
    const std::uint64_t listed_ms =
        std::max(parts_.completeness.listed_ms(), was_missed ? started_ms_.value_or(now_ms) : 0);
    if (was_missed || (out_since_ms && listed_ms != 0 && listed_ms >= out_since_ms)) {
        const std::uint64_t age_ms = std::min<std::uint64_t>(now_ms - listed_ms, UINT32_MAX);
        parts_.cluster.routes().send_outage_report(router, {static_cast<std::uint32_t>(age_ms)});
    }
}

void PartitionWatch::note_offers(const routing::AgentId& agent, std::uint64_t now_ms) {
    offers_.emplace_back(now_ms, agent);
    if (offers_.size() > kOffersKeptMax) {
        offers_from_ms_ = offers_.front().first + 1;
        offers_.pop_front();
    }
}

// Offers made in the first moments after a start need time to spread in any case. Agents of the
// previous run are older, and a peer that it did not know may have missed them at any time.
void PartitionWatch::take_reports(std::uint64_t now_ms) {
    for (const auto& [router, report] : parts_.cluster.routes().take_outage_reports()) {
        const bool missed_previous_run =
            previous_ && parts_.store.has_sessions() && !previous_->peers.contains(router);
        const std::uint64_t covered_ms =
            std::max(missed_previous_run ? 0 : started_ms_.value_or(0) + Completeness::kSettleMs,
                     notified_ms_ == 0 ? 0 : notified_ms_ + kSameEndMs);
        if (covered_ms == 0 || now_ms >= covered_ms + report.age_ms) {
            peers_[router].misses_all = true;
            peers_[router].session_ms = now_ms;
        }
    }
}

// A peer of the previous run that is still unknown becomes a failed member. If another peer has run
// throughout, that one would have introduced it as failed, so it has left, unless it was lost
// before.
void PartitionWatch::settle_history(std::uint64_t now_ms) {
    const auto is_known = [&](const auto& each) { return parts_.cluster.router(each.first); };
    if (now_ms < started_ms_.value_or(now_ms) + kRejoinMs &&
        !std::ranges::all_of(peers_, is_known)) {
        return;
    }
    parts_.completeness.cluster().awaits_known_routers = false;
    const bool has_witness = std::ranges::any_of(previous_->peers, [&](const auto& each) {
        const auto row = parts_.cluster.routes().store().row(each.first);
        return row && row->at.generation.boot == each.second.boot;
    });
    has_changed_ = true;
    std::erase_if(peers_, [&](const auto& each) {
        const auto& [router, peer] = each;
        return !is_known(each) &&
               ((has_witness && !peer.misses_all) ||
                !parts_.cluster.introduce(routing::bytes_of_hex(peer.kept.introduction), now_ms));
    });
}

bool PartitionWatch::watch(RouterId router, Peer& peer, std::uint64_t now_ms) {
    const gossip::claims::RoutePlane& plane = parts_.cluster.routes();
    if (peer.has_left) {
        if (peer.misses_all) {
            end_outage(peer, now_ms);
        }
        peer.replied_ms = peer.kept.lost_wall_ms = 0;
        return false;
    }
    const auto* const session = plane.session_of(router);
    const std::uint64_t claims_ms = parts_.cluster.claims_ms(now_ms);
    const auto echoes = session == nullptr ? gossip::claims::EchoProbe::Times{} : session->echoes();
    const std::uint64_t replied_ms = local_ms(echoes.replied_ms, now_ms, claims_ms);
    const bool replies = replied_ms != 0 && now_ms < replied_ms + kUnconfirmedMs;
    if (replies && (!peer.misses_all || now_ms >= peer.session_ms + kCompareClaimsMs)) {
        if (peer.misses_all || peer.kept.lost_wall_ms != 0) {
            end_outage(peer, now_ms);
        }
        peer.replied_ms = replied_ms;
        peer.confirmed_ms = local_ms(echoes.confirmed_ms, now_ms, claims_ms);
    }
    const bool is_out =
        peer.misses_all || (peer.replied_ms != 0 && now_ms >= peer.replied_ms + kUnconfirmedMs);
    const auto row = plane.store().row(router);
    const std::uint64_t boot = row ? row->at.generation.boot : peer.kept.boot;
    if (std::exchange(peer.kept.boot, boot) != boot || is_out != (peer.kept.lost_wall_ms != 0)) {
        const std::uint64_t wall_ms = now_ms + parts_.clock.wall_ahead_ms();
        std::uint64_t& lost_ms = peer.kept.lost_wall_ms;
        lost_ms = !is_out ? 0 : lost_ms != 0 ? lost_ms : wall_ms;
        has_changed_ = true;
    }
    return is_out;
}

void PartitionWatch::end_outage(Peer& peer, std::uint64_t now_ms) {
    const std::uint64_t from_ms = peer.confirmed_ms - std::min(peer.confirmed_ms, kUnpushedMs);
    if (std::exchange(peer.misses_all, false) || from_ms < offers_from_ms_) {
        if (notified_ms_ == 0 || now_ms >= notified_ms_ + kNoticeDelayMs) {
            parts_.notices.notify_all();
            notified_ms_ = now_ms;
        }
        return;
    }
    // Several peers often return together.
    const std::uint64_t told_ms = now_ms < new_notified_ms_ + kSameEndMs ? new_notified_ms_ : 0;
    for (const auto& [offered_ms, agent] : offers_) {
        const std::uint64_t due_ms = offered_ms + Completeness::kKnownMs;
        if (offered_ms >= from_ms && due_ms <= now_ms && due_ms > told_ms) {
            parts_.notices.notify(agent, now_ms);
            new_notified_ms_ = now_ms;
        }
    }
}

void PartitionWatch::update(std::uint64_t now_ms) {
    if (!started_ms_) {
        started_ms_ = now_ms;
        for (auto& [router, peer] : peers_) {
            const bool was_known = previous_ && previous_->peers.contains(router);
            peer.replied_ms = was_known ? now_ms + kRejoinMs - kUnconfirmedMs : 0;
        }
    }
    if (parts_.completeness.cluster().awaits_known_routers) {
        settle_history(now_ms);
    }
    take_reports(now_ms);
    const bool has_met = parts_.cluster.has_met_member() || (previous_ && previous_->has_met);
    const bool has_listed =
        parts_.completeness.listed_ms() != 0 || (previous_ && previous_->has_listed);
    has_outage_ = !has_met && parts_.cluster.has_seeds() && now_ms >= *started_ms_ + kRejoinMs;
    std::uint64_t confirmed_ms = now_ms;
    for (auto& [router, peer] : peers_) {
        has_outage_ = watch(router, peer, now_ms) || has_outage_;
        if (peer.replied_ms != 0 && !peer.misses_all) {
            confirmed_ms = std::min(confirmed_ms, peer.confirmed_ms);
        }
    }
    while (!offers_.empty() && offers_.front().first + kUnpushedMs < confirmed_ms) {
        offers_.pop_front();
    }
    has_outage_ = has_outage_ || parts_.notices.is_notifying_all();
    if (std::exchange(has_changed_, false) || has_listed != has_kept_list_) {
        has_kept_list_ = has_listed;
        keep_history({.peers = {}, .has_met = has_met, .has_listed = has_listed});
    }
}

void PartitionWatch::keep_history(PeerHistory history) {
    for (const auto& [router, peer] : peers_) {
        if (!peer.has_left && !peer.kept.introduction.empty()) {
            history.peers.emplace(router, peer.kept);
        }
    }
    parts_.store.keep_note(StoredNote::peer_history, history.to_text());
}

}  // namespace posthaste::controlplane
