// SPDX-License-Identifier: BSD-3-Clause
// The sizes of tables that follow from the number of agents.
#pragma once

#include <algorithm>

#include "controlplane/config/config.h"
#include "controlplane/config/config_findings.h"

namespace posthaste::controlplane {

// Sets those whose own keys the file lacks.
void apply_table_defaults(Config& config, const Findings& findings);

// The most agents that may be attached to this router.
[[nodiscard]] inline std::uint32_t local_agents_of(const AgentsConfig& agents) noexcept {
    return agents.local_agents_max != 0 ? std::min(agents.local_agents_max, agents.agents_max)
                                        : agents.agents_max;
}

}  // namespace posthaste::controlplane
