// SPDX-License-Identifier: BSD-3-Clause
// PendingAcks: acknowledgements that wait until their change is on disk. Control thread only.
//
// It keeps copies of the frames, so no mbuf waits for the disk. It is a FIFO of at most kHeldMax,
// which ports, tenants and sockets share. After kWaitMaxMs an acknowledgement is discarded, because
// the agent has repeated its request by then.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <utility>
#include <vector>

#include "routing/base/fair_shares.h"
#include "routing/base/queue_shares.h"

namespace posthaste::controlplane {

struct HeldAnswer {
    std::uint64_t ticket = 0;  // of SavedAgents
    std::uint64_t held_at_ms = 0;
    unsigned worker = 0;
    std::uint16_t port = 0;
    std::vector<std::uint8_t> frame{};
    routing::Requester requester{};
};

class PendingAcks {
  public:
    static constexpr std::size_t kHeldMax = 16'384;
    static constexpr std::uint64_t kWaitMaxMs = 10'000;

    PendingAcks() { share({.places = kHeldMax}); }

    // `limits.places` is ignored.
    void share(routing::ShareLimits limits) noexcept {
        limits.places = kHeldMax;
        ports_.set_limits(limits);
        requesters_.set_percent(limits.reserve_percent);
    }

    // Whether one more answer to this port may wait.
    [[nodiscard]] bool may_hold(std::uint16_t port) const noexcept {
        return ports_.may_add(port, 1, held_.size());
    }

    // The same within the share of the requester.
    [[nodiscard]] bool may_hold(std::uint16_t port, const routing::Requester& who) const {
        return requesters_.may_add(who, ports_.room_for(port, held_.size()));
    }

    // False: there is no room, and the answer is discarded.
    bool hold(HeldAnswer answer) {
        if (!may_hold(answer.port)) {
            ++given_up_;
            return false;
        }
        ports_.add(answer.port);
        requesters_.add(answer.requester);
        held_.push_back(std::move(answer));
        return true;
    }

    // The oldest answer; null: there is none.
    [[nodiscard]] const HeldAnswer* front() const noexcept {
        return held_.empty() ? nullptr : &held_.front();
    }

    void pop() {
        ports_.remove(held_.front().port);
        requesters_.remove(held_.front().requester);
        held_.pop_front();
    }

    void give_up_late(std::uint64_t now_ms) {
        while (!held_.empty() && now_ms - held_.front().held_at_ms > kWaitMaxMs) {
            pop();
            ++given_up_;
        }
    }

    void give_up_all() {
        for (; !held_.empty(); pop()) {
            ++given_up_;
        }
    }

    [[nodiscard]] bool full() const noexcept { return held_.size() >= kHeldMax; }

    [[nodiscard]] std::size_t size() const noexcept { return held_.size(); }

    // Answers never sent: too late, too many, or the router ended.
    [[nodiscard]] std::uint64_t given_up() const noexcept { return given_up_; }

  private:
    std::deque<HeldAnswer> held_;
    routing::FairShares ports_;
    routing::QueueShares requesters_;
    std::uint64_t given_up_ = 0;
};

}  // namespace posthaste::controlplane
