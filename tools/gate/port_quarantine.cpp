// SPDX-License-Identifier: BSD-3-Clause
#include "tools/gate/port_quarantine.h"

#include <algorithm>

namespace posthaste::gate {

void PortQuarantine::add(std::uint16_t port,
                         std::string router,
                         std::vector<routing::AgentId> agents,
                         link::Time now) {
    Entry& entry = entries_[port];
    for (const routing::AgentId& agent : entry.agents) {
        if (const auto found = ports_.find(agent); found != ports_.end() && found->second == port) {
            ports_.erase(found);
        }
    }
    entry = {std::move(router), {}, now + (agents.empty() ? kInFlight : kFull)};
    if (agents.size() <= kAgentsMax) {
        entry.agents = std::move(agents);
    }
    for (const routing::AgentId& agent : entry.agents) {
        ports_[agent] = port;
    }
}

void PortQuarantine::note_moved(const routing::AgentId& agent,
                                const std::string& router,
                                link::Time now) {
    const auto port = ports_.extract(agent);
    if (port.empty()) {
        return;
    }
    Entry& entry = entries_.at(port.mapped());
    if (entry.router == router && std::erase(entry.agents, agent) != 0 && entry.agents.empty()) {
        entry.ends_at = std::min<link::Time>(entry.ends_at, now + kInFlight);
    }
}

bool PortQuarantine::contains(std::uint16_t port, link::Time now) const {
    const auto found = entries_.find(port);
    return found != entries_.end() && now <= found->second.ends_at;
}

}  // namespace posthaste::gate
