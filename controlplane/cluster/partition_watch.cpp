// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/cluster/partition_watch.h"

#include <algorithm>
#include <utility>

#include "controlplane/routes/settling.h"

namespace posthaste::controlplane {

namespace {

// By then the other router knows which claims it lacks, and gives no list without them.
constexpr unsigned kSecondsToCompareClaims = 2;
constexpr std::uint64_t kOverdueReportMs = 30'000;  // the interval while a lag lasts
// A router that joins this long before another is declared failed may never have heard of it.
constexpr std::uint64_t kSuspicionMs = 10'000;
// Routers see the end of a partition up to this much apart.
constexpr std::uint64_t kSameEndMs = 1'500;

}  // namespace

void PartitionWatch::follow(const RouterMember& router, std::uint64_t now_ms) {
    if (router.membership == gossip::claims::Membership::forgotten) {
        peers_.erase(router.id);
        unreported_.erase(router.id);
        return;
    }
    if (const auto peer = peers_.find(router.id);
        peer != peers_.end() && router.membership == gossip::claims::Membership::out) {
        peer->second.out_since_ms = peer->second.out_since_ms.value_or(now_ms);
    }
    if (router.failed && !router.reached) {
        lost_.try_emplace(router.id, Lost{now_ms}).first->second.has_failed = true;
    }
}

void PartitionWatch::note_session(gossip::claims::RouterId router, std::uint64_t now_ms) {
    Peer& peer = peers_[router];  // a new one has been missing from all lists
    peer.session_ms = now_ms;
    const auto out_since_ms = std::exchange(peer.out_since_ms, std::nullopt);
    if (out_since_ms && listed_ms_ >= out_since_ms) {
        report_lists(router, now_ms);
    }
}

void PartitionWatch::note_list(std::span<const gossip::claims::RouterId> overdue,
                               std::uint64_t now_ms) {
    listed_ms_ = now_ms;
    for (const gossip::claims::RouterId router : overdue) {
        unreported_.try_emplace(router, now_ms);
    }
}

void PartitionWatch::report_lists(gossip::claims::RouterId router, std::uint64_t now_ms) {
    const std::uint64_t age_ms =
        std::min<std::uint64_t>(now_ms - listed_ms_.value_or(0), UINT32_MAX);
    plane_.send_outage_report(router, {static_cast<std::uint32_t>(age_ms)});
}

// Offers made in the first moments after a start need time to spread in any case.
void PartitionWatch::take_reports(std::uint64_t now_ms) {
    const std::uint64_t covered_ms =
        std::max(started_ms_ + Settling::kSettleMs, ended_ms_ ? *ended_ms_ + kSameEndMs : 0);
    for (const auto& [router, report] : plane_.take_outage_reports()) {
        if (now_ms >= covered_ms + report.age_ms) {
            lost_.try_emplace(router, Lost{now_ms});
        }
    }
}

// A router that has started during the partition does not know the lost one.
void PartitionWatch::tell_newcomers(gossip::claims::RouterId returned, const Lost& lost) {
    for (const auto& [router, peer] : peers_) {
        if (lost.has_failed && router != returned &&
            peer.session_ms + kSuspicionMs >= lost.since_ms) {
            plane_.send_outage_report(router, {});
        }
    }
}

bool PartitionWatch::update(std::span<const RouterMember> routers, std::uint64_t now_ms) {
    std::erase_if(unreported_, [&](const auto& each) {
        const bool is_due = plane_.session_of(each.first) != nullptr &&
                            (!plane_.catch_up().lags().contains(each.first) ||
                             now_ms >= each.second + kOverdueReportMs);
        if (is_due) {
            report_lists(each.first, now_ms);
        }
        return is_due;
    });
    bool has_ended = false;
    for (auto at = lost_.begin(); at != lost_.end();) {
        auto& [router, lost] = *at;
        const auto member = std::ranges::lower_bound(routers, router, {}, &RouterMember::id);
        // One that was removed or forgotten may never return.
        const bool is_gone =
            member == routers.end() || member->id != router ||
            (member->membership == gossip::claims::Membership::out && !member->failed);
        lost.seconds_back = plane_.session_of(router) != nullptr ? lost.seconds_back + 1 : 0;
        if (is_gone || lost.seconds_back >= kSecondsToCompareClaims) {
            if (!std::exchange(has_ended, true)) {
                tell_newcomers(router, lost);
            }
            at = lost_.erase(at);
        } else {
            ++at;
        }
    }
    ended_ms_ = has_ended ? now_ms : ended_ms_;
    return has_ended;
}

}  // namespace posthaste::controlplane
