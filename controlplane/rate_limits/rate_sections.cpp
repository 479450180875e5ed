// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/rate_limits/rate_sections.h"

#include <algorithm>
#include <array>
#include <utility>

#include "controlplane/config/tenant_rules.h"

namespace posthaste::controlplane {

namespace {

using routing::RateLimits;
using routing::RateSection;

using RateValues = std::array<std::uint64_t, RateSection::kLimits>;

RateValues rate_values_of(const PortConfig& port) {
    return {port.agent_messages_per_second, port.agent_bytes_per_second};
}

RateValues rate_values_of(const TenantConfig& tenant) {
    return {tenant.agent_messages_per_second,
            tenant.agent_bytes_per_second,
            tenant.messages_per_second,
            tenant.bytes_per_second};
}

std::shared_ptr<RateSection::State> rate_state_for(const RateSection& section,
                                                   const RateLimits* before) {
    for (std::size_t i = 0; before != nullptr && i < before->sections.size(); ++i) {
        const RateSection& old = *before->sections[i];
        if (old.is_tenant == section.is_tenant && old.name == section.name) {
            return old.state;
        }
    }
    return std::make_shared<RateSection::State>();
}

// Null: the port or tenant has no limit.
template <typename Owner>
const RateSection* add_rate_section(const Config& config,
                                    const Owner& owner,
                                    const RateLimits* before,
                                    RateLimits& to) {
    const RateValues values = rate_values_of(owner);
    if (values == RateValues{}) {
        return nullptr;
    }
    RateSection section{.enforce = owner.enforce,
                        .is_tenant = std::is_same_v<Owner, TenantConfig>,
                        .name = owner.name};
    section.state = rate_state_for(section, before);
    for (std::size_t i = 0; i < values.size(); ++i) {
        if (values[i] != 0) {
            section.limits[i] = {values[i],
                                 routing::rate_ticks_each(values[i]),
                                 kRateKeys[i],
                                 place_of(config, owner.rate_lines[i])};
        }
    }
    return to.sections.emplace_back(std::make_unique<RateSection>(std::move(section))).get();
}

std::uint64_t ports_open_to(const TenantConfig& tenant, const Config& config) {
    std::uint64_t bits = 0;
    for (std::size_t i = 0; i < config.ports.size(); ++i) {
        const PortConfig& port = config.ports[i];
        if (port.role == dataplane::Role::edge && may_use_port(tenant, port.name)) {
            bits |= std::uint64_t{1} << i;
        }
    }
    return bits;
}

}  // namespace

std::shared_ptr<RateLimits> rate_limits_of(const Config& config,
                                           const RateLimits* before,
                                           routing::TenantSlots& slots) {
    static_assert(kPortsMax <= 64, "RateLimits has a bit for each port");
    auto limits = std::make_shared<RateLimits>();
    for (const PortConfig& port : config.ports) {
        const RateSection* const section = add_rate_section(config, port, before, *limits);
        limits->limited_ports |= std::uint64_t{section != nullptr} << limits->ports.size();
        limits->ports.push_back({section, port.error_rate});
    }
    for (const TenantConfig& tenant : config.tenants) {
        const RateSection* const section = add_rate_section(config, tenant, before, *limits);
        const std::size_t slot =
            section == nullptr ? 0 : slots.slot_of(routing::tenant_number(tenant.name));
        if (slot != routing::TenantSlots::kNone) {
            limits->tenants.resize(std::max(limits->tenants.size(), slot + 1));
            limits->tenants[slot] = section;
            limits->limited_ports |= ports_open_to(tenant, config);
        }
    }
    return limits->sections.empty() ? nullptr : limits;
}

bool has_same_rates(const RateLimits& one, const RateLimits& other) {
    return std::ranges::equal(one.sections, other.sections, [](const auto& a, const auto& b) {
        constexpr auto kRate = &routing::RateLimit::per_second;
        return a->state == b->state && std::ranges::equal(a->limits, b->limits, {}, kRate, kRate);
    });
}

routing::PriorityCaps priority_caps_of(const Config& config, routing::TenantSlots& slots) {
    constexpr std::array<std::uint8_t, 3> kWireLevels = {1, 5, 8};  // by MessagePriority
    routing::PriorityCaps caps;
    for (const TenantConfig& tenant : config.tenants) {
        if (tenant.priority_max == MessagePriority::critical || !tenant.enforce) {
            continue;
        }
        const routing::TenantSlot slot = slots.slot_of(routing::tenant_number(tenant.name));
        if (slot != routing::TenantSlots::kNone) {
            caps.set(slot, kWireLevels.at(static_cast<std::size_t>(tenant.priority_max)));
        }
    }
    return caps;
}

}  // namespace posthaste::controlplane
