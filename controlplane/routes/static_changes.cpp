// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/routes/static_changes.h"

#include <algorithm>
#include <unordered_map>

namespace posthaste::controlplane {

namespace {

// `set_all`: also the sections that are equal.
template <typename Section>
StaticChanges::Sections changed_sections(const std::vector<Section>& running,
                                         const std::vector<Section>& next,
                                         bool set_all) {
    std::unordered_map<routing::AgentId, const Section*, routing::AgentIdHash> left;
    left.reserve(running.size());
    for (const Section& section : running) {
        left.emplace(section.agent, &section);
    }
    StaticChanges::Sections changes;
    for (std::size_t i = 0; i < next.size(); ++i) {
        const auto old = left.find(next[i].agent);
        if (set_all || old == left.end() || *old->second != next[i]) {
            changes.set.push_back(i);
        }
        if (old != left.end()) {
            left.erase(old);
        }
    }
    for (const Section& section : running) {
        if (left.contains(section.agent)) {
            changes.gone.push_back(section.agent);
        }
    }
    return changes;
}

StaticChanges changes_between(const Config& running, const Config& next, bool set_all) {
    // An agent's record names one of its port's addresses.
    const bool readdressed = !std::ranges::equal(
        running.ports, next.ports, [](const PortConfig& before, const PortConfig& after) {
            return before.addresses == after.addresses &&
                   before.shared_address == after.shared_address &&
                   before.shared_address6 == after.shared_address6;
        });
    const auto lacks_mac = [](const AgentConfig& agent) { return !agent.mac.has_value(); };
    return {.agents =
                changed_sections(running.static_agents, next.static_agents, set_all || readdressed),
            .routes = changed_sections(running.routes, next.routes, set_all),
            // A larger neighbour table may have room for paths that were left out.
            .routers = set_all || running.routers != next.routers || running.ports != next.ports ||
                       running.neighbours != next.neighbours,
            .agents_without_mac =
                static_cast<std::size_t>(std::ranges::count_if(next.static_agents, lacks_mac))};
}

}  // namespace

StaticChanges static_changes(const Config& running, const Config& next) {
    return changes_between(running, next, false);
}

StaticChanges static_changes(const routing::Rib& rib, const Config& next) {
    Config held;
    for (const auto& [id, agent] : rib.agents()) {
        if (agent.registration.origin == routing::Origin::configured) {
            held.static_agents.emplace_back().agent = id;
        }
    }
    for (const auto& [id, route] : rib.routes()) {
        if (route.origin == routing::Origin::configured) {
            held.routes.emplace_back().agent = id;
        }
    }
    return changes_between(held, next, true);
}

}  // namespace posthaste::controlplane
