// SPDX-License-Identifier: BSD-3-Clause
// Push/pull: at intervals two members exchange everything they know, to repair what gossip has
// missed. The interval grows with the number of members.
#include <algorithm>
#include <cmath>

#include "gossip/membership/address.h"
#include "gossip/membership/membership_state.h"

namespace posthaste::gossip::membership {

std::uint64_t MembershipState::push_pull_period() const {
    constexpr std::size_t kAllAtOnce = 32;  // up to this size, the plain interval is used
    const std::uint64_t interval = options_.timing.push_pull_interval_ms;
    if (known_count() <= kAllAtOnce) {
        return interval;
    }
    const double doublings =
        std::log2(static_cast<double>(known_count())) - std::log2(static_cast<double>(kAllAtOnce));
    return interval * (static_cast<std::uint64_t>(std::ceil(doublings)) + 1);
}

void MembershipState::on_push_pull_timer(std::uint64_t now_ms) {
    if (push_pull_due_ms_ > now_ms) {
        return;
    }
    push_pull_due_ms_ = now_ms + push_pull_period();
    for (const MemberSlot slot :
         random_slots(1, [](const Member& member) { return member.state == NodeState::alive; })) {
        open_stream(
            Purpose::exchange, table_.at(slot).at, now_ms + options_.timing.stream_timeout_ms);
    }
}

PushPull MembershipState::state_to_push(bool join) const {
    PushPull state{.join = join};
    state.nodes.reserve(known_count());
    for (const MemberSlot slot : table_.ring()) {
        const Member& member = table_.at(slot);
        state.nodes.push_back({.name = member.name,
                               .address = member.address,
                               .port = member.port,
                               .meta = member.meta,
                               .incarnation = member.incarnation,
                               .state = member.state,
                               .versions = member.versions});
    }
    state.user_state = layer_->user_state();
    return state;
}

void MembershipState::merge(const PushPull& remote, bool then_joins, std::uint64_t now_ms) {
    // With more waiting, the rows are merged at once. Most of them are known by then, and cheap.
    constexpr std::size_t kMergesMax = 8;
    MergeProgress progress{.then_joins = then_joins};
    const std::size_t rows =
        merges_.size() < kMergesMax ? options_.limits.merge_rows : remote.nodes.size();
    if (!merge_rows(remote, progress, rows, now_ms)) {
        merges_.emplace_back(remote, progress);
        merge_due_ms_ = std::min(merge_due_ms_, now_ms + 1);
    }
}

void MembershipState::on_merge_timer(std::uint64_t now_ms) {
    if (merge_due_ms_ > now_ms) {
        return;
    }
    auto& [remote, progress] = merges_.front();
    if (merge_rows(remote, progress, options_.limits.merge_rows, now_ms)) {
        merges_.pop_front();
    }
    merge_due_ms_ = merges_.empty() ? UINT64_MAX : now_ms + 1;
}

// Incompatible rows are left out one by one, so that a forged member cannot stop all exchanges. If
// no row is compatible, the peer runs another protocol, and its user state is ignored.
bool MembershipState::merge_rows(const PushPull& remote,
                                 MergeProgress& progress,
                                 std::size_t rows,
                                 std::uint64_t now_ms) {
    for (; progress.next < remote.nodes.size(); --rows) {
        if (rows == 0) {
            return false;
        }
        const PushNode& row = remote.nodes[progress.next++];
        if (is_self(row.name) && socket_address_of(row.address, row.port) != options_.address) {
            progress.has_moved = options_.members_move;
        }
        if (row.state == NodeState::alive) {
            const bool fits = alive({.incarnation = row.incarnation,
                                     .node = row.name,
                                     .address = row.address,
                                     .port = row.port,
                                     .meta = row.meta,
                                     .versions = row.versions},
                                    now_ms);
            ++(fits ? progress.fitting : progress.foreign);
        } else if (row.state == NodeState::left) {
            dead({.incarnation = row.incarnation, .node = row.name, .from = row.name}, now_ms);
        } else {
            // If another member reports a death, we only suspect the member.
            suspect({.incarnation = row.incarnation, .node = row.name, .from = options_.name},
                    now_ms);
        }
    }
    if (!remote.user_state.empty() && (progress.fitting > 0 || progress.foreign == 0)) {
        layer_->merge_user_state(remote.user_state, remote.join, now_ms);
    }
    // Nobody relays a move before the old address has failed. A member that missed the gossip about
    // a restart would learn of it only from our next ping.
    const bool has_restarted = progress.then_joins && self().incarnation > 1;
    if ((progress.has_moved || (has_restarted && known_count() < kSmallCluster)) && !leaving()) {
        tell_all(own_life());
    }
    if (progress.then_joins && !leaving()) {
        layer_->announce_join();
    }
    return true;
}

}  // namespace posthaste::gossip::membership
