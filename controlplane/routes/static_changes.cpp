// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/routes/static_changes.h"

#include <algorithm>
#include <set>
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

}  // namespace

StaticChanges static_changes(const Config& running, const Config& next) {
    // An agent's record names one of its port's addresses.
    const bool readdressed = !std::ranges::equal(
        running.ports, next.ports, [](const PortConfig& before, const PortConfig& after) {
            return before.addresses == after.addresses &&
                   before.shared_address == after.shared_address &&
                   before.shared_address6 == after.shared_address6;
        });
    std::set<std::pair<std::string_view, routing::IpAddress>> hosts;
    for (const AgentConfig& agent : next.static_agents) {
        if (!agent.mac) {
            hosts.emplace(agent.port, agent.address);
        }
    }
    return {.agents = changed_sections(running.static_agents, next.static_agents, readdressed),
            .routes = changed_sections(running.routes, next.routes, false),
            // A larger neighbour table may have room for paths that were left out.
            .routers = running.routers != next.routers || running.ports != next.ports ||
                       running.neighbours != next.neighbours,
            .hosts_without_mac = hosts.size()};
}

}  // namespace posthaste::controlplane
