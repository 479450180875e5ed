// SPDX-License-Identifier: BSD-3-Clause
// Rate limits for the agents of a test, on ports and on the tenants of some_tenants.h.
#pragma once

#include <memory>
#include <vector>

#include "routing/limits/rate_limits.h"
#include "tests/support/capability_router.h"

namespace posthaste::test {

// Per second, in the order of RateSection::limits.
using RateValues = std::array<std::uint64_t, routing::RateSection::kLimits>;

// Limits all ports but kFabric. `tenants` are in the order of their slots, from 1 on. The router
// must outlive the result.
[[nodiscard]] inline std::shared_ptr<routing::RateLimits> limits_for(
    RingRouter& router, const RateValues& of_ports, const std::vector<RateValues>& tenants) {
    auto limits = std::make_shared<routing::RateLimits>();
    const auto add_section = [&limits](const RateValues& values, bool enforce) {
        routing::RateSection section{.enforce = enforce,
                                     .state = std::make_shared<routing::RateSection::State>()};
        for (std::size_t i = 0; i < values.size(); ++i) {
            section.limits[i] = {values[i],
                                 values[i] == 0 ? 0 : routing::rate_ticks_each(values[i])};
        }
        return limits->sections.emplace_back(std::make_unique<routing::RateSection>(section)).get();
    };
    for (std::uint16_t port = 0; port < kPortCount; ++port) {
        const bool has_section = port != kFabric && of_ports != RateValues{};
        limits->ports.push_back({has_section ? add_section(of_ports, true) : nullptr, 10'000});
        limits->limited_ports |= std::uint64_t{port != kFabric} << port;
    }
    limits->tenants = {nullptr};
    for (const RateValues& values : tenants) {  // the second tenant is "trying"
        limits->tenants.push_back(add_section(values, limits->tenants.size() != 2));
    }
    limits->ledger = std::make_shared<routing::RateLedger>(
        std::array<std::uint64_t, 2>{0x9e37'79b9'7f4a'7c15, 0xc2b2'ae3d'27d4'eb4f});
    limits->ledger->meters = routing::AgentMeters::create(router.fib(), [](const auto&) {});
    return limits;
}

}  // namespace posthaste::test
