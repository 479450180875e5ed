// SPDX-License-Identifier: BSD-3-Clause
// StaticChanges: what a configuration changes of the static routers, agents and routes. A reload
// finds it on the builder thread, so that the control thread touches only these entries.
#pragma once

#include <cstddef>
#include <vector>

#include "controlplane/config/config.h"
#include "routing/base/agent_id.h"

namespace posthaste::controlplane {

struct StaticChanges {
    struct Sections {
        std::vector<routing::AgentId> gone;
        std::vector<std::size_t> set;  // new and changed ones, by index in the next configuration
    };

    Sections agents;
    Sections routes;
    bool routers = true;                // the paths to routers may differ
    std::size_t hosts_without_mac = 0;  // of all agents of the next configuration
};

// From tables that have `running`. Any thread.
[[nodiscard]] StaticChanges static_changes(const Config& running, const Config& next);

}  // namespace posthaste::controlplane
