// SPDX-License-Identifier: BSD-3-Clause
#include "gossip/claims/catch_up.h"

#include <algorithm>

namespace posthaste::gossip::claims {

namespace {

// The wait after a refusal doubles from 1 s to 8 s. It is longer after a large range, so that
// refused ranges average at most 2,000 records (about 200 kB) per second.
constexpr std::uint64_t kFirstRetryMs = 1'000;
constexpr unsigned kRetryDoublings = 3;
constexpr std::uint64_t kRefusedRecordsPerMs = 2;
constexpr std::uint64_t kRetryMaxMs = 300'000;
constexpr std::uint32_t kRoomGainedPart = 8;  // of the table; so much new room ends the wait

}  // namespace

void CatchUp::follow_member(RouterId router) {
    if (!store_.is_live(router)) {
        lags_.erase(router);
    } else if (store_.keyspace(router) == nullptr && store_.is_eligible(router)) {
        lags_.try_emplace(router);
    }
}

void CatchUp::hear(RouterId router, const Position& at) {
    const Keyspace* const held = store_.keyspace(router);
    if (router == store_.self() || (held != nullptr && at <= held->at) || !store_.is_live(router) ||
        (lags_.size() >= store_.options().limits.origins_max && !lags_.contains(router))) {
        return;
    }
    std::optional<Position>& latest = lags_[router].latest;
    latest = std::max(latest.value_or(at), at);
}

void CatchUp::hear_owner(RouterId router, const Position& at) {
    hear(router, at);
    const auto found = lags_.find(router);
    if (found != lags_.end() && found->second.latest.value_or(at).generation > at.generation) {
        found->second.latest = at;
        drop_reached(found);
    }
}

void CatchUp::note_progress(RouterId router) {
    if (const auto found = lags_.find(router); found != lags_.end()) {
        found->second.refusals = 0;
        drop_reached(found);
    }
}

void CatchUp::drop_reached(std::map<RouterId, Lag>::iterator lag) {
    const Keyspace* const held = store_.keyspace(lag->first);
    if (held != nullptr && lag->second.latest <= held->at) {
        lags_.erase(lag);
    }
}

void CatchUp::note_refusal(RouterId router, std::uint64_t records, std::uint64_t now_ms) {
    const auto found = lags_.find(router);
    if (found == lags_.end() || !may_pull(router, now_ms)) {
        return;  // a push that is refused during the wait does not extend it
    }
    Lag& behind = found->second;
    const std::uint64_t wait_ms =
        std::max(kFirstRetryMs << std::min(behind.refusals++, kRetryDoublings),
                 std::min(records / kRefusedRecordsPerMs, kRetryMaxMs));
    behind.retry_ms = now_ms + wait_ms;
    behind.room = store_.room();
}

bool CatchUp::may_pull(RouterId router, std::uint64_t now_ms) const {
    const auto found = lags_.find(router);
    return found == lags_.end() || found->second.refusals == 0 ||
           now_ms >= found->second.retry_ms ||
           store_.room() >
               found->second.room + store_.options().limits.records_max / kRoomGainedPart;
}

bool CatchUp::has_refused() const {
    return std::ranges::any_of(lags_, [](const auto& each) { return each.second.refusals > 0; });
}

}  // namespace posthaste::gossip::claims
