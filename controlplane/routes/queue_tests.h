// SPDX-License-Identifier: BSD-3-Clause
// QueueTests: finds the transmit queues of one fabric port whose frames do not arrive. Control
// thread only; pure.
//
// In each round, every queue sends a path test over the same working path. A round counts against
// a queue only if another queue got a reply. These tests never change the state of a path, so the
// number of queues does not affect failover times.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <vector>

namespace posthaste::controlplane {

class QueueTests {
  public:
    // With the retries, 25 tests in a row are lost. Random loss seldom does that.
    static constexpr unsigned kRoundsToFail = 4;
    static constexpr unsigned kRetries = 8;

    void end_round() {
        const bool path_works =
            std::ranges::any_of(queues_, [](const auto& queue) { return queue.second.answered; });
        for (auto& [number, queue] : queues_) {
            queue.lost_rounds += path_works && queue.sent && !queue.answered ? 1 : 0;
            queue.sent = false;
            queue.answered = false;
        }
    }

    [[nodiscard]] unsigned tests_due(std::uint16_t queue) {
        return queues_[queue].lost_rounds == 0 ? 1 : kRetries;
    }

    void note_sent(std::uint16_t queue) { queues_[queue].sent = true; }

    void take_answer(std::uint16_t queue) {
        if (const auto found = queues_.find(queue); found != queues_.end()) {
            found->second = {.answered = true};
        }
    }

    [[nodiscard]] std::vector<std::uint16_t> failed() const {
        std::vector<std::uint16_t> numbers;
        for (const auto& [number, queue] : queues_) {
            if (queue.lost_rounds >= kRoundsToFail) {
                numbers.push_back(number);
            }
        }
        return numbers;
    }

  private:
    struct Queue {
        unsigned lost_rounds = 0;
        bool sent = false;  // in this round, like `answered`
        bool answered = false;
    };

    std::map<std::uint16_t, Queue> queues_;
};

}  // namespace posthaste::controlplane
