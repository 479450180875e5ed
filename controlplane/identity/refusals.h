// SPDX-License-Identifier: BSD-3-Clause
// Refusals: counts the refused registers and deregisters by cause, and keeps the latest ones.
// Control thread only; pure.
//
// Each cause has kKeptPerCause places, so a flood of one cause hides no other. An agent that
// repeats its request takes one place.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "routing/rib/rib.h"

namespace posthaste::controlplane {

struct RefusedRequest {
    routing::AgentId agent;
    routing::Endpoint from;
    routing::RefusalCause cause = routing::RefusalCause::other;
    routing::ErrorCode code = routing::ErrorCode::none;
    std::string text{};           // as the agent gets it
    bool was_registered = false;  // from this endpoint
    std::uint64_t at_ms = 0;      // of the last time
    std::uint64_t times = 1;
};

// The error's own cause, or else the one that follows from its code.
[[nodiscard]] routing::RefusalCause cause_of(const routing::RibError& error) noexcept;

class Refusals {
  public:
    static constexpr std::size_t kKeptPerCause = 32;
    static constexpr std::size_t kNewMax = 256;
    static constexpr std::size_t kTextBytesMax = 200;

    using Counts = std::array<std::uint64_t, routing::kRefusalCauseNames.size()>;

    // Cuts the text, and replaces its bytes that are not printable ASCII.
    void note(RefusedRequest refused);

    // Those since the last call, at most kNewMax.
    [[nodiscard]] std::vector<RefusedRequest> take_new() { return std::exchange(new_, {}); }

    // Newest first. The pointers are valid until the next note().
    [[nodiscard]] std::vector<const RefusedRequest*> latest() const;

    [[nodiscard]] const Counts& counts() const noexcept { return counts_; }

  private:
    Counts counts_{};
    std::array<std::deque<RefusedRequest>, routing::kRefusalCauseNames.size()> kept_;  // by age
    std::vector<RefusedRequest> new_;
};

}  // namespace posthaste::controlplane
