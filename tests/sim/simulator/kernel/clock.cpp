// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/simulator/kernel/clock.h"

#include <algorithm>
#include <vector>

namespace posthaste::sim {

// A binary heap. It holds the keys, so a comparison does not touch the scattered timers.
class TimerQueue {
  public:
    [[nodiscard]] Timer* first() const { return heap_.empty() ? nullptr : heap_.front().timer; }

    void add(Timer& timer) {
        timer.index_ = heap_.size();
        heap_.emplace_back();
        update(timer);
    }

    void update(Timer& timer) { settle(timer.index_, {timer.at_, ++sequence_, &timer}); }

    void remove(const Timer& timer) {
        const Entry last = heap_.back();
        heap_.pop_back();
        if (last.timer != &timer) {
            settle(timer.index_, last);
        }
    }

  private:
    struct Entry {
        Time at;
        std::uint64_t sequence;
        Timer* timer;

        // One wide comparison needs no branch.
        [[nodiscard]] __uint128_t key() const { return __uint128_t{at} << 64 | sequence; }
    };

    void put(std::size_t index, const Entry& entry) {
        heap_[index] = entry;
        entry.timer->index_ = index;
    }

    void settle(std::size_t hole, const Entry entry) {
        for (; hole > 0 && entry.key() < heap_[(hole - 1) / 2].key(); hole = (hole - 1) / 2) {
            put(hole, heap_[(hole - 1) / 2]);
        }
        const std::size_t count = heap_.size();
        for (std::size_t child = 2 * hole + 1; child < count; child = 2 * hole + 1) {
            const Entry& sibling = heap_[std::min(child + 1, count - 1)];
            child += static_cast<std::size_t>(sibling.key() < heap_[child].key());
            if (entry.key() < heap_[child].key()) {
                break;
            }
            put(std::exchange(hole, child), heap_[child]);
        }
        put(hole, entry);
    }

    std::vector<Entry> heap_;
    std::uint64_t sequence_ = 0;
};

namespace {

constinit Time present = 1'000 * kSecond;  // no host runs a program in the instant of its start
bool is_stopped = false;
TimerQueue timers;

}  // namespace

Time now() noexcept {
    return present;
}

timeval wall_time_of(Time time) noexcept {
    return {static_cast<time_t>((time + kWallAhead) / kSecond),
            static_cast<suseconds_t>(time % kSecond / kMicrosecond)};
}

Dice& dice() {
    static Dice of_run(0);
    return of_run;
}

void run_clock(Time end) {
    for (is_stopped = false; !is_stopped;) {
        Timer* const due = timers.first();
        if (due == nullptr || due->at_ > end) {
            present = end;
            return;
        }
        present = std::exchange(due->at_, kNever);
        timers.remove(*due);
        due->action_();
    }
}

void stop_clock() noexcept {
    is_stopped = true;
}

void Timer::set(Time at) {
    const bool was_set = std::exchange(at_, std::max(at, present)) != kNever;
    if (at != kNever) {
        was_set ? timers.update(*this) : timers.add(*this);
    } else if (was_set) {
        timers.remove(*this);
    }
}

void Timer::set_at_latest(Time at) {
    if (at < at_) {
        set(at);
    }
}

}  // namespace posthaste::sim
