// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/core/cycle_watch.h"

#include <algorithm>
#include <ctime>
#include <utility>

namespace posthaste::controlplane {

namespace {

constexpr std::uint64_t kSecondNs = 1'000'000'000;
constexpr std::uint64_t kMinuteNs = 60 * kSecondNs;
constexpr std::uint64_t kLongSpanNs = 100'000;

template <clockid_t kClock>
std::uint64_t nanoseconds_of() {
    timespec now{};
    clock_gettime(kClock, &now);
    return static_cast<std::uint64_t>(now.tv_sec) * kSecondNs +
           static_cast<std::uint64_t>(now.tv_nsec);
}

}  // namespace

CycleWatch::CycleWatch()
    : CycleWatch({nanoseconds_of<CLOCK_MONOTONIC>, nanoseconds_of<CLOCK_THREAD_CPUTIME_ID>}) {}

CycleWatch::Part CycleWatch::add_part(std::string_view name) {
    const auto known = std::ranges::find(longest_, name, &Longest::part);
    if (known != longest_.end()) {
        return static_cast<Part>(known - longest_.begin());
    }
    longest_.push_back({.part = name});
    spent_ns_.push_back(0);
    return longest_.size() - 1;
}

void CycleWatch::begin_cycle() {
    std::ranges::fill(spent_ns_, 0);
    began_ns_ = processor_ns_ = clocks_.processor();
    wall_ns_ = clocks_.wall();
}

void CycleWatch::charge(Part part) noexcept {
    const std::uint64_t now_ns = clocks_.wall();
    std::uint64_t took_ns = now_ns - std::exchange(wall_ns_, now_ns);
    if (took_ns >= kLongSpanNs) {
        took_ns = std::max(clocks_.processor(), processor_ns_) - processor_ns_;
    }
    processor_ns_ += took_ns;
    spent_ns_[part] += took_ns;
}

void CycleWatch::end_cycle() {
    if (wall_ns_ - minute_began_ns_ >= kMinuteNs) {
        minute_began_ns_ = wall_ns_;
        for (Longest& each : longest_) {
            each.last_minute_ns = std::exchange(each.this_minute_ns, 0);
        }
    }
    const std::uint64_t took_ns = clocks_.processor() - began_ns_;
    Longest& most =
        longest_[static_cast<Part>(std::ranges::max_element(spent_ns_) - spent_ns_.begin())];
    most.since_reset_ns = std::max(most.since_reset_ns, took_ns);
    most.this_minute_ns = std::max(most.this_minute_ns, took_ns);
}

void CycleWatch::reset() noexcept {
    for (Longest& each : longest_) {
        each.since_reset_ns = 0;
    }
}

}  // namespace posthaste::controlplane
