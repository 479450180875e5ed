// SPDX-License-Identifier: BSD-3-Clause
// Pace: when an agent sends heartbeats, and when it repeats a request. It follows
// registration/heartbeat_schedule.c of the C client, for a client that has one router and no work.
#pragma once

#include <cstdint>

namespace posthaste::tools::crowd {

// Times are in microseconds.
inline constexpr std::uint64_t kMs = 1'000;
inline constexpr std::uint64_t kNever = ~std::uint64_t{0};

// `phase` is the end of the agent's id. `held`: the router may keep the request for a while.
class Pace {
  public:
    void take_lease(std::uint32_t lease_ms) { lease_ms_ = lease_ms; }

    // From the ack of a heartbeat. 0: it names no interval.
    void take_interval(std::uint32_t interval_ms);

    // Whether the router has named a time for a register since the last ack of one.
    void set_booked(bool booked) { booked_ = booked; }

    void asked(std::uint64_t now) {
        asked_at_ = now;
        repeated_after_ = 0;
    }

    void repeated(std::uint64_t now) {
        repeated_after_ = static_cast<std::uint32_t>(now - asked_at_);
    }

    void answered(bool held, std::uint64_t now);
    // A series of requests had no answer.
    void note_silence();

    // Between the heartbeats that follow a heartbeat.
    [[nodiscard]] std::uint64_t interval() const;

    // These three return the time of the next heartbeat.
    [[nodiscard]] std::uint64_t after_register(std::uint32_t phase, std::uint64_t now) const;
    [[nodiscard]] std::uint64_t after_heartbeat(std::uint32_t phase, std::uint64_t now);
    // The router has said that it shuts down.
    [[nodiscard]] std::uint64_t after_farewell(std::uint32_t phase, std::uint64_t now);

    [[nodiscard]] unsigned tries_max(bool held, bool deregisters) const;
    // For an answer to the `tries`-th copy of a request, before the jitter.
    [[nodiscard]] std::uint64_t wait(unsigned tries, bool held, std::uint64_t now) const;

    [[nodiscard]] std::uint64_t least_wait(unsigned tries) const {
        return is_estimate_ && tries == 1 ? 0 : std::uint64_t{round_trip_} * 3 / 2;
    }

    // The pause, or a shorter one while the router restarts.
    [[nodiscard]] std::uint64_t pause_of(std::uint64_t pause, std::uint64_t now) const;

  private:
    static constexpr std::uint32_t kUnknown = ~std::uint32_t{0};

    [[nodiscard]] std::uint64_t third_of_lease() const;
    [[nodiscard]] bool rests() const;
    [[nodiscard]] bool is_crowded() const;
    [[nodiscard]] std::uint64_t next_idle_beat(std::uint32_t phase, std::uint64_t now);

    std::uint64_t asked_at_ = 0;
    std::uint64_t restarts_until_ = 0;
    std::uint64_t idle_at_ = 0;
    std::uint32_t spread_ = 0;  // the interval over which that time was spread
    std::uint32_t round_trip_ = 0;
    std::uint32_t last_round_trip_ = kUnknown;
    std::uint32_t repeated_after_ = 0;  // from the first copy of the request to the last
    std::uint32_t lease_ms_ = 0;
    std::uint16_t told_ms_ = 0;
    std::uint8_t silences_ = 0;
    bool booked_ : 1 = false;
    bool is_estimate_ : 1 = false;  // the only RTT sample may include a loss
};

}  // namespace posthaste::tools::crowd
