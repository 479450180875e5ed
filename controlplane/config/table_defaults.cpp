// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/config/table_defaults.h"

#include <algorithm>

namespace posthaste::controlplane {

void apply_table_defaults(Config& config, const Findings& findings) {
    const auto is_set = [&findings](SectionKind section, std::string_view key) {
        return findings.has_key(findings.line_of(section), key);
    };
    const auto grow =
        [&](SectionKind section, std::string_view key, std::uint32_t& size, std::uint32_t to) {
            size = is_set(section, key) ? size : std::max(size, to);
        };
    grow(SectionKind::agents,
         "agents_max",
         config.agents.agents_max,
         config.agents.local_agents_max);
    const std::uint32_t agents = config.agents.agents_max;
    grow(SectionKind::capabilities, "names_max", config.capabilities.names_max, agents / 10);
    grow(SectionKind::capabilities, "providers_max", config.capabilities.providers_max, 5 * agents);
    grow(SectionKind::neighbours,
         "neighbours_max",
         config.neighbours.neighbours_max,
         std::min(local_agents_of(config.agents) / 100, 65'000U));
    // A claim and a list of capabilities for each agent, and withdrawn claims.
    const bool is_sized =
        is_set(SectionKind::agents, "agents_max") || agents != AgentsConfig{}.agents_max;
    if (is_sized && config.cluster.address && !is_set(SectionKind::cluster, "claims_max")) {
        config.cluster.claims_max = std::clamp(agents * 5 / 2, 32'768U, 1U << 24);
    }
}

}  // namespace posthaste::controlplane
