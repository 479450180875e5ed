// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/crowd/pace.h"

#include <algorithm>
#include <utility>

namespace posthaste::tools::crowd {

namespace {

constexpr unsigned kTries = 4;
constexpr unsigned kHeldTries = 10;
constexpr unsigned kDoublingsMax = 8;
constexpr std::uint32_t kIdleMaxMs = 15'000;
constexpr std::uint64_t kHeartbeat = 1'000 * kMs;
constexpr std::uint64_t kTry = 250 * kMs;
constexpr std::uint64_t kRestart = 10'000 * kMs;
constexpr std::uint64_t kRestartTry = 100 * kMs;
constexpr std::uint64_t kAnswerSlack = 20 * kMs;

}  // namespace

void Pace::take_interval(std::uint32_t interval_ms) {
    told_ms_ = static_cast<std::uint16_t>(std::min(interval_ms, kIdleMaxMs));
}

void Pace::answered(bool held, std::uint64_t now) {
    silences_ = 0;
    const std::uint64_t asked_at = std::exchange(asked_at_, kNever);
    if (asked_at > now) {
        return;
    }
    const auto sample = static_cast<std::uint32_t>(now - asked_at);
    const bool is_first = last_round_trip_ == kUnknown;
    if (held && !is_first) {
        round_trip_ = std::min(sample, round_trip_);
        return;
    }
    const bool was_lost =
        repeated_after_ != 0 && !is_first &&
        sample - repeated_after_ <= std::uint64_t{round_trip_} * 3 / 2 + kAnswerSlack;
    round_trip_ = std::min(sample, was_lost ? round_trip_ : last_round_trip_);
    last_round_trip_ = sample;
    is_estimate_ = is_first && repeated_after_ != 0;
}

void Pace::note_silence() {
    silences_ = static_cast<std::uint8_t>(std::min(silences_ + 1U, kDoublingsMax));
}

std::uint64_t Pace::interval() const {
    return std::min(std::max(told_ms_ * kMs, kHeartbeat), third_of_lease());
}

std::uint64_t Pace::after_register(std::uint32_t phase, std::uint64_t now) const {
    const std::uint64_t time = std::min(kHeartbeat, third_of_lease());
    return now + time - (now + phase) % (time / 2);
}

std::uint64_t Pace::after_heartbeat(std::uint32_t phase, std::uint64_t now) {
    return rests() ? next_idle_beat(phase, now) : after_register(phase, now);
}

std::uint64_t Pace::after_farewell(std::uint32_t phase, std::uint64_t now) {
    restarts_until_ = now + kRestart;
    return rests() ? next_idle_beat(phase, now) : now + kRestartTry;
}

unsigned Pace::tries_max(bool held, bool deregisters) const {
    if (held) {
        return is_crowded() ? kTries : kHeldTries;
    }
    return silences_ == 0 || deregisters ? kTries : kTries / 2;
}

std::uint64_t Pace::wait(unsigned tries, bool held, std::uint64_t now) const {
    if (held) {
        return kTry * (is_crowded() ? tries : 1);
    }
    return pause_of(std::min(kTry << silences_, std::max(interval(), kHeartbeat)), now);
}

std::uint64_t Pace::pause_of(std::uint64_t pause, std::uint64_t now) const {
    return now < restarts_until_ && !rests() ? kRestartTry : pause;
}

std::uint64_t Pace::third_of_lease() const {
    return lease_ms_ == 0 ? kNever : lease_ms_ * kMs / 3;
}

bool Pace::rests() const {
    return interval() > kHeartbeat;
}

bool Pace::is_crowded() const {
    return told_ms_ * kMs > kHeartbeat || booked_;
}

std::uint64_t Pace::next_idle_beat(std::uint32_t phase, std::uint64_t now) {
    const std::uint64_t time = interval();
    if (time > spread_ + spread_ / 4) {
        idle_at_ = now + (time * phase >> 32);
        spread_ = static_cast<std::uint32_t>(time);
    }
    idle_at_ = idle_at_ > now ? now + 1 + (idle_at_ - now - 1) % time
                              : now + time - (now - idle_at_) % time;
    return idle_at_;
}

}  // namespace posthaste::tools::crowd
