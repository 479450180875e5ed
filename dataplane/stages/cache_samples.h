// SPDX-License-Identifier: BSD-3-Clause
// Samples the agent and capability ids in the traffic, and passes them from a worker to the control
// thread. The control thread uses them to fill a route cache that is too small for all routes
// (routing/lookup/cache_admission.h).
//
// In each period, a worker reports the ids of its first frames, and the first ids that missed the
// cache. So light traffic is seen in full, and heavy traffic adds no further load on the control
// thread. The samples share the ring of route_use.h, and leave about half of it free.
#pragma once

#include <cstdint>
#include <span>

#include "dataplane/burst/burst.h"
#include "dataplane/burst/forwarding_state.h"
#include "dataplane/stages/route_use.h"
#include "routing/lookup/cache_admission.h"
#include "routing/lookup/resolver.h"

namespace posthaste::dataplane {

// Owned by one lcore.
class CacheSampler {
  public:
    static constexpr unsigned kFramesPerPeriod = 32;

    // If `period_ms` is 0, no samples are taken.
    CacheSampler(std::uint32_t period_ms, SpscRing<RouteUse>& ring) noexcept
        : period_ms_(period_ms), ring_(ring) {}

    // Call whenever `now_ms` has advanced. At the end of a sampling period, it reports the ids that
    // `resolver` did not find in the route cache.
    void turn(routing::Resolver& resolver, std::uint32_t now_ms) noexcept;

    // Reports the ids of each frame's sender, destination and selected provider. `lanes`: the
    // messages that the fast path has finished, or those still in Burst::live after the
    // capability() stage.
    void sample(const Burst& burst, LaneMask lanes, const ForwardingState& forwarding) noexcept {
        if (frames_left_ != 0) [[unlikely]] {
            report_frames(burst, lanes, forwarding.ports[burst.ingress]);
        }
    }

  private:
    void report_frames(const Burst& burst, LaneMask lanes, const PortView& port) noexcept;
    void report(RouteUse::Kind kind, const routing::AgentId& id) noexcept;

    std::uint32_t period_ms_;
    SpscRing<RouteUse>& ring_;
    std::uint32_t began_ms_ = 0;
    unsigned frames_left_ = 0;
};

// Control thread: passes the CacheSampler reports among `uses` to `admission`.
void pass_cache_samples(std::span<const RouteUse> uses,
                        routing::CacheAdmission& admission,
                        std::uint64_t now_ms);

}  // namespace posthaste::dataplane
