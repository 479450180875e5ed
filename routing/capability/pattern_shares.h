// SPDX-License-Identifier: BSD-3-Clause
// What the patterns of one tenant must leave to those of the others. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

namespace posthaste::routing {

// Cuts ascending numbers of patterns down to `most`. Tenants take turns, each with its lowest.
template <typename TenantOf>
void keep_shares(std::vector<std::uint32_t>& patterns,
                 std::size_t most,
                 const TenantOf& tenant_of) {
    if (patterns.size() <= most) {
        return;
    }
    std::map<std::uint16_t, std::uint32_t> turns;
    std::vector<std::pair<std::uint32_t, std::uint32_t>> by_turn;
    for (const std::uint32_t pattern : patterns) {
        by_turn.emplace_back(turns[tenant_of(pattern)]++, pattern);
    }
    std::sort(by_turn.begin(), by_turn.end());
    patterns.resize(most);
    for (std::size_t i = 0; i < most; ++i) {
        patterns[i] = by_turn[i].second;
    }
    std::sort(patterns.begin(), patterns.end());
}

// Counts the providers that are copied for offered names which match several patterns. A tenant
// must leave one place free for eight that it has, unless it has next to none.
class UnionRows {
  public:
    [[nodiscard]] bool has_room(std::uint16_t tenant, std::uint64_t more, std::uint64_t limit) {
        const std::uint64_t free = limit - std::min(limit, all_ + more);
        return of_tenant_[tenant] + more <= std::max(8 * free, limit / 1'024);
    }

    void change(std::uint16_t tenant, std::uint64_t before, std::uint64_t now) {
        of_tenant_[tenant] += now - before;
        all_ += now - before;
    }

  private:
    std::map<std::uint16_t, std::uint64_t> of_tenant_;
    std::uint64_t all_ = 0;
};

}  // namespace posthaste::routing
