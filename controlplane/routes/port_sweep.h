// SPDX-License-Identifier: BSD-3-Clause
// PortSweep: chooses the UDP source ports of the tests of one path. Control thread only; pure.
//
// Switches choose the member of a LAG or an ECMP group by a hash of addresses and ports. So the
// tests go through all dynamic ports, and sooner or later through each member. A port whose test is
// lost becomes the suspect, and is tried in turn with a port that was answered. If the suspect is
// lost kLostMin times in a row while the other is answered each time, the path is *partial*: some
// member drops all its frames. Random loss seldom makes this pattern.
#pragma once

#include <array>
#include <cstdint>

namespace posthaste::controlplane {

class PortSweep {
  public:
    static constexpr std::uint16_t kFirstPort = 49'152;  // RFC 6335, section 6
    static constexpr std::uint32_t kLostMin = 8;
    static constexpr std::uint32_t kAnswersToClear = 3;

    explicit PortSweep(std::uint64_t seed = 0) : seed_(seed) {}

    // The port of the test with this number. `unanswered`: tests since the last answer.
    // `wants_answer`: the path is down, so the port of the last answer is the best one.
    [[nodiscard]] std::uint16_t next_port(std::uint64_t number,
                                          std::uint64_t unanswered,
                                          bool wants_answer);
    // `lost`: tests between this one and the last that was answered.
    void take_answer(std::uint64_t number, std::uint64_t lost);

    // A suspect is being tried, so tests should follow quickly.
    [[nodiscard]] bool is_in_doubt() const noexcept { return suspect_ != 0 && !is_partial_; }

    // Of a partial path: a port whose frames arrive. Otherwise 0.
    [[nodiscard]] std::uint16_t working_port() const noexcept {
        return is_partial_ ? good_ : std::uint16_t{0};
    }

  private:
    [[nodiscard]] std::uint16_t port_of(std::uint64_t number) const noexcept {
        return ports_[number % ports_.size()];
    }

    std::uint64_t seed_;
    std::array<std::uint16_t, 16> ports_{};  // of the last tests
    std::uint64_t last_ = 0;                 // number of the last test
    std::uint16_t good_ = 0;                 // 0: none yet
    std::uint16_t suspect_ = 0;              // 0: none
    std::uint32_t losses_ = 0;               // of the suspect, in a row
    std::uint32_t answers_ = 0;              // of the suspect, in a row
    bool was_good_ = false;                  // the last test had the good port
    bool is_partial_ = false;
};

}  // namespace posthaste::controlplane
