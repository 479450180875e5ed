// SPDX-License-Identifier: BSD-3-Clause
// EchoProbe: shows how recent the copy of a peer's keyspace is. A session keeps its order, and a
// router announces its position before it replies to an echo. So a copy that has reached that
// position has all that the peer had claimed when the echo was sent. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "gossip/claims/message.h"

namespace posthaste::gossip::claims {

class EchoProbe {
  public:
    // All times are 0 until the event has occurred.
    struct Times {
        std::uint64_t replied_ms = 0;    // the last reply arrived
        std::uint64_t confirmed_ms = 0;  // its request was sent
        std::uint64_t read_ms = 0;       // the copy has all that the peer had claimed by then
    };

    // Returns the request that is due, if any. `held` is our row of the peer's keyspace. Pushes
    // cover only the changes during a session, so the first request follows that row, to which the
    // peer responds if it is further. A peer that does not reply gets no further requests.
    [[nodiscard]] std::vector<Message> turn(const std::optional<DigestRow>& held,
                                            std::uint64_t interval_ms,
                                            std::uint64_t now_ms) {
        for (; held && !unread_.empty() && unread_.front().at <= held->at;
             unread_.erase(unread_.begin())) {
            times_.read_ms = unread_.front().sent_ms;
        }
        const bool is_first_copy = held && !std::exchange(has_had_copy_, true);
        if (sent_.size() >= kOpenMax || (now_ms < next_ms_ && !is_first_copy)) {
            return {};
        }
        next_ms_ = now_ms + interval_ms;
        sent_.push_back(now_ms);
        if (!held) {
            void_requests();
        } else if (!std::exchange(has_sent_row_, true)) {
            return {DigestRows{.all = false, .answer = false, .rows = {*held}}, Echo{}};
        }
        return {Echo{}};
    }

    void note_announced(const Position& at) { announced_ = std::max(announced_, at); }

    // The peer may be further than it has announced, so the open requests prove nothing.
    void void_requests() noexcept {
        void_ = sent_.size();
        has_sent_row_ = false;
    }

    void note_reply(std::uint64_t now_ms) {
        if (sent_.empty()) {
            return;
        }
        times_.replied_ms = now_ms;
        times_.confirmed_ms = sent_.front();
        sent_.erase(sent_.begin());
        if (void_ > 0) {
            --void_;
        } else if (unread_.size() < kOpenMax) {
            unread_.push_back({times_.confirmed_ms, announced_});
        }
    }

    [[nodiscard]] const Times& times() const noexcept { return times_; }

  private:
    static constexpr std::size_t kOpenMax = 64;

    struct Reply {
        std::uint64_t sent_ms = 0;
        Position at;
    };

    std::vector<std::uint64_t> sent_;  // times of the requests without a reply
    std::size_t void_ = 0;             // so many of the first ones
    std::vector<Reply> unread_;        // replies whose position the copy has not reached
    Position announced_;
    Times times_;
    std::uint64_t next_ms_ = 0;
    bool has_had_copy_ = false;
    bool has_sent_row_ = false;
};

}  // namespace posthaste::gossip::claims
