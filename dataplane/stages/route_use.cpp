// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/route_use.h"

#include "dataplane/stages/segments.h"

namespace posthaste::dataplane {

namespace {

constexpr std::uint32_t kSamplePeriodMs = 250;
constexpr std::uint32_t kExtrasPerPeriod = 64;

const routing::FibEntry* sampled_route(const Burst& burst,
                                       unsigned lane,
                                       const routing::WireHeader& header,
                                       const routing::Fib& fib) noexcept {
    if (burst.dropped.has(lane) || burst.multicast.has(lane)) {
        return nullptr;
    }
    const routing::FibEntry* route = burst.dst_route[lane];
    if (burst.finished.has(lane) && !burst.anycast.has(lane)) {
        // The fast path does not need the Fib entry, so it is looked up for the sample.
        const routing::AgentId* const agent = &header.destination;
        fib.lookup(std::span(&agent, 1), &route);
    }
    return route;
}

unsigned nth_lane(LaneMask lanes, unsigned skip) noexcept {
    for (; skip > 0; --skip) {
        lanes.clear(*lanes.begin());
    }
    return *lanes.begin();
}

}  // namespace

const routing::WireHeader& sampled_header(const Burst& burst, unsigned lane) noexcept {
    return burst.finished.has(lane)
               ? *reinterpret_cast<const routing::WireHeader*>(burst.message[lane])
               : header_in(burst, lane);
}

// Linear congruential generator from Numerical Recipes (Press et al.); its quality is sufficient
// here.
std::uint32_t RouteSampler::random_below(std::uint32_t bound) noexcept {
    random_ = random_ * 1664525U + 1013904223U;
    return (random_ >> 16) % bound;
}

// The rate of the last period decides how far apart extra samples are.
void RouteSampler::begin_period(std::uint32_t now_ms) noexcept {
    const std::uint32_t periods = (now_ms - period_ms_) / kSamplePeriodMs;
    extra_gap_ = period_frames_ / periods / kExtrasPerPeriod;
    extras_left_ = extra_gap_ < kUseSampling ? 2 * kExtrasPerPeriod : 0;
    if (periods > 1) {
        frames_ = extra_at_ = 0;  // frames before a pause say nothing about the next sender
    }
    period_ms_ = now_ms;
    period_frames_ = 0;
}

void RouteSampler::sample(const Burst& burst,
                          LaneMask lanes,
                          const routing::Fib& fib,
                          SpscRing<RouteUse>& uses) noexcept {
    if (burst.now_ms - period_ms_ >= kSamplePeriodMs) [[unlikely]] {
        begin_period(burst.now_ms);
    }
    const unsigned count = lanes.count();
    frames_ += count;
    const bool is_regular = count >= left_;
    if (is_regular) [[unlikely]] {
        left_ = kUseSampling / 2 + random_below(kUseSampling);
    } else {
        left_ -= count;
        if (extras_left_ == 0 || count == 0 || frames_ < extra_at_) [[likely]] {
            return;
        }
        --extras_left_;
    }
    const unsigned lane = nth_lane(lanes, random_below(count));
    const routing::WireHeader& header = sampled_header(burst, lane);
    const routing::FibEntry* const route = sampled_route(burst, lane, header, fib);
    // The route is the capability's own if no provider was chosen, because the router shuts down.
    const bool is_routed = route != nullptr && route->kind != routing::RouteKind::capability;
    static_cast<void>(uses.push({is_routed ? route->agent_slot : RouteUse::kNoRoute,
                                 burst.now_ms,
                                 is_routed ? route->version : 0,
                                 static_cast<std::uint16_t>(frames_),
                                 !is_regular || !is_routed,
                                 RouteUse::Kind::frame,
                                 header.source}));
    period_frames_ += frames_;
    frames_ = 0;
    extra_at_ = random_below(2 * extra_gap_ + 1);
}

}  // namespace posthaste::dataplane
