// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/cache_samples.h"

#include <algorithm>
#include <array>

#include "dataplane/stages/lookup.h"

namespace posthaste::dataplane {

void CacheSampler::report(RouteUse::Kind kind, const routing::AgentId& id) noexcept {
    static_cast<void>(ring_.push({.kind = kind, .id = id}));
}

void CacheSampler::turn(routing::Resolver& resolver, std::uint32_t now_ms) noexcept {
    if (period_ms_ == 0 || now_ms - began_ms_ < period_ms_ || ring_.size() > ring_.capacity() / 3) {
        return;
    }
    began_ms_ = now_ms;
    frames_left_ = kFramesPerPeriod;
    for (const routing::AgentId& id : resolver.take_misses()) {
        report(RouteUse::Kind::missed_id, id);
    }
}

void CacheSampler::report_frames(const Burst& burst,
                                 LaneMask lanes,
                                 const PortView& port) noexcept {
    constexpr RouteUse::Kind kUsed = RouteUse::Kind::used_id;
    for (const unsigned lane : lanes) {
        const routing::WireHeader& header = sampled_header(burst, lane);
        if (port.role == Role::edge && port.source_check != SourceCheck::off) {
            report(kUsed, header.source);
        }
        report(kUsed, destination_key(header));
        if (burst.anycast.has(lane) && burst.dst_route[lane] != nullptr) {
            report(kUsed, burst.dst_route[lane]->agent);
        }
        if (--frames_left_ == 0) {
            return;
        }
    }
}

void pass_cache_samples(std::span<const RouteUse> uses,
                        routing::CacheAdmission& admission,
                        std::uint64_t now_ms) {
    std::array<const routing::AgentId*, 126> ids;
    while (!uses.empty()) {
        const RouteUse::Kind kind = uses.front().kind;
        std::size_t count = 0;
        for (; count < std::min(ids.size(), uses.size()) && uses[count].kind == kind; ++count) {
            ids[count] = &uses[count].id;
        }
        if (kind == RouteUse::Kind::used_id) {
            admission.used(std::span(ids).first(count), now_ms);
        } else if (kind == RouteUse::Kind::missed_id) {
            admission.missed(std::span(ids).first(count), now_ms);
        }
        uses = uses.subspan(count);
    }
}

}  // namespace posthaste::dataplane
