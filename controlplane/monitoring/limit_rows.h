// SPDX-License-Identifier: BSD-3-Clause
// The queues, rates and small tables of the router that have a limit, with their present use. The
// large tables are those of MemoryModule. Control thread only.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "controlplane/config/config.h"
#include "controlplane/core/modules.h"

namespace posthaste::controlplane {

struct LimitKind {
    std::string_view name;
    std::string_view key{};     // that sets the capacity
    std::uint64_t fixed = 0;    // the capacity, if there is no key
    std::string_view note{};    // on the capacity, for the reference
    std::string_view effect{};  // what happens at the limit
    bool logged = true;         // false: it does no harm, or another message tells it
};

struct LimitRow {
    LimitKind kind;
    std::optional<std::uint64_t> used{};  // nullopt: the limit is a rate, or has no count
    std::uint64_t capacity = kind.fixed;
    std::optional<std::uint64_t> refused{};  // since the start; nullopt: not counted
};

// The kinds of all rows that a router can have.
[[nodiscard]] std::span<const LimitKind> limit_kinds();

// Always the same rows in the same order, while the router runs.
[[nodiscard]] std::vector<LimitRow> limit_rows(const Config& config, const Modules& modules);

}  // namespace posthaste::controlplane
