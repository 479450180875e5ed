// SPDX-License-Identifier: BSD-3-Clause
// The queues, rates and small tables of the router that have a limit, with their present use. The
// large tables are those of MemoryModule. Each row stands in configs/limits.md. Control thread
// only.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "controlplane/config/config.h"
#include "controlplane/core/modules.h"

namespace posthaste::controlplane {

struct LimitRow {
    std::string_view name;
    std::optional<std::uint64_t> used{};  // nullopt: the limit is a rate, or has no count
    std::uint64_t capacity = 0;
    std::optional<std::uint64_t> refused{};  // since the start; nullopt: not counted
    std::string_view key{};                  // that sets the capacity; empty: it is fixed
    // For the log: what happens at the limit. Empty: it does no harm, or another message tells it.
    std::string_view effect{};
};

// Always the same rows in the same order, while the router runs.
[[nodiscard]] std::vector<LimitRow> limit_rows(const Config& config, const Modules& modules);

}  // namespace posthaste::controlplane
