// SPDX-License-Identifier: BSD-3-Clause
// HoldQueue: frames that wait for the MAC address of a neighbour. Control thread only.
//
// The number of frames for each neighbour, their total and their waiting time are bounded.
// Frames are opaque handles. The caller gets each one back exactly once, to be resubmitted or
// dropped with a reason. Frames for one neighbour keep their order.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <unordered_map>
#include <vector>

#include "controlplane/config/config.h"
#include "controlplane/core/held_frame.h"
#include "routing/frame/drop.h"
#include "routing/lookup/fib.h"

namespace posthaste::controlplane {

struct DroppedFrame {
    HeldFrame frame;
    routing::Drop why = routing::Drop::none;
};

struct HoldLimits {
    std::uint32_t per_neighbour = 0;
    std::uint32_t total = 0;
    std::uint32_t hold_ms = 0;
};

[[nodiscard]] inline HoldLimits hold_limits(const NeighboursConfig& limits) noexcept {
    return {limits.held_per_neighbour, limits.held_max, limits.hold_ms};
}

class HoldQueue {
  public:
    explicit HoldQueue(const HoldLimits& limits) : limits_(limits) {}

    // False: a limit is reached, and the caller still owns the frame.
    [[nodiscard]] bool hold(std::uint64_t neighbour, HeldFrame frame, std::uint64_t now_ms);
    // Appends all frames that wait for this neighbour to `out`, oldest first.
    void release(std::uint64_t neighbour, std::vector<HeldFrame>& out);
    void drop(std::uint64_t neighbour, routing::Drop why, std::vector<DroppedFrame>& out);
    // Drops only the frames that wait for this adjacency of the neighbour.
    void drop_adjacency(std::uint64_t neighbour,
                        std::uint16_t adjacency,
                        routing::Drop why,
                        std::vector<DroppedFrame>& out);
    // Drops frames whose lifetime has ended (lifetime) or that have waited too long
    // (neighbour_unresolved).
    void expire(std::uint64_t now_ms, std::vector<DroppedFrame>& out);
    void drop_all(routing::Drop why, std::vector<DroppedFrame>& out);

    [[nodiscard]] std::optional<std::uint64_t> next_deadline_ms() const;

    [[nodiscard]] std::size_t size() const noexcept { return frames_.size(); }

    [[nodiscard]] std::size_t size_for(std::uint64_t neighbour) const;

    void set_limits(const HoldLimits& limits) noexcept { limits_ = limits; }

  private:
    using Place = std::pair<std::uint64_t, std::uint64_t>;  // neighbour, sequence

    struct Waiting {
        HeldFrame frame;
        std::uint64_t expires_at_ms;
        routing::Drop when_expired;
    };

    using Frames = std::map<Place, Waiting>;

    [[nodiscard]] Frames::iterator first_of(std::uint64_t neighbour);
    Frames::iterator forget(Frames::iterator at);

    HoldLimits limits_;
    Frames frames_;
    std::set<std::pair<std::uint64_t, Place>> expiries_;
    std::unordered_map<std::uint64_t, std::uint32_t> counts_;
    std::uint64_t sequence_ = 0;
};

}  // namespace posthaste::controlplane
