// SPDX-License-Identifier: BSD-3-Clause
// Samples which routes are in use. One frame in kUseSampling is reported to the control thread over
// a ring, which records how recently and how often a route is used (routing/rib/access_log.h). So
// the lcores write no shared memory for this, and nothing at all for the other frames. A frame
// that is dropped or has no single route counts only for its sender.
//
// While there are few frames, extra samples are taken, so that `top` shows slow senders too.
#pragma once

#include <cstdint>

#include "dataplane/burst/burst.h"
#include "dataplane/stages/punt.h"

namespace posthaste::dataplane {

inline constexpr std::uint32_t kUseSampling = 1024;

struct alignas(16) RouteUse {
    static constexpr std::uint32_t kNoRoute = ~std::uint32_t{0};  // as agent_slot

    // The last two are for the route cache (cache_samples.h). Of them only `id` is set.
    enum class Kind : std::uint8_t { frame, used_id, missed_id };

    std::uint32_t agent_slot = 0;  // of the Fib entry; the agent keeps it while it has a route
    std::uint32_t at_ms = 0;
    std::uint32_t version = 0;  // of the route when it was used
    std::uint16_t frames = 0;   // that the sample stands for
    bool is_extra = false;      // it counts only for `top`
    Kind kind = Kind::frame;
    routing::AgentId id{};  // of a frame: its sender
};

static_assert(sizeof(RouteUse) == 32);

// The header of a lane that the fast path has finished, or that the stages have parsed.
[[nodiscard]] const routing::WireHeader& sampled_header(const Burst& burst, unsigned lane) noexcept;

// Chooses the samples. Owned by one lcore. The gaps are random with a mean of about kUseSampling,
// so that periodic traffic is sampled evenly.
class RouteSampler {
  public:
    // `lanes`: frames that the fast path has finished, or frames with a checked source after
    // capability(), which sets the route of anycast frames. If the ring is full, the sample is
    // lost.
    void sample(const Burst& burst,
                LaneMask lanes,
                const routing::Fib& fib,
                SpscRing<RouteUse>& uses) noexcept;

  private:
    [[nodiscard]] std::uint32_t random_below(std::uint32_t bound) noexcept;
    void begin_period(std::uint32_t now_ms) noexcept;

    std::uint32_t left_ = kUseSampling;  // lanes until the next regular sample
    std::uint32_t frames_ = 0;           // since the last sample
    std::uint32_t extra_at_ = 0;         // value of frames_ at which an extra sample is due
    std::uint32_t extra_gap_ = 0;        // mean of extra_at_
    std::uint32_t extras_left_ = 0;      // in this period
    std::uint32_t period_ms_ = 0;        // when it began
    std::uint32_t period_frames_ = 0;
    std::uint32_t random_ = 1;
};

extern template class SpscRing<RouteUse>;
extern template class SpscRing<routing::AgentId>;

}  // namespace posthaste::dataplane
