// SPDX-License-Identifier: BSD-3-Clause
// NeighbourTimers: the deadlines of the neighbour table. Those of learnt hosts are kept apart from
// those of next hops, so the host that expires first is found without a search.
#pragma once

#include <cstdint>
#include <set>
#include <utility>

#include "routing/base/address.h"

namespace posthaste::controlplane {

struct NeighbourKey {
    std::uint16_t port = 0;
    routing::IpAddress ip;
    friend auto operator<=>(const NeighbourKey&, const NeighbourKey&) = default;
};

class NeighbourTimers {
  public:
    using Timer = std::pair<std::uint64_t, NeighbourKey>;

    // A deadline of 0 is no timer.
    void move(const NeighbourKey& key, std::uint64_t from_ms, std::uint64_t to_ms, bool learnt) {
        if (from_ms != 0 && learnt_.erase({from_ms, key}) == 0) {
            next_hops_.erase({from_ms, key});
        }
        if (to_ms != 0) {
            (learnt ? learnt_ : next_hops_).emplace(to_ms, key);
        }
    }

    // Null: there is none.
    [[nodiscard]] const Timer* first_learnt() const {
        return learnt_.empty() ? nullptr : &*learnt_.begin();
    }

    [[nodiscard]] const Timer* first() const {
        const Timer* const learnt = first_learnt();
        const bool is_first =
            next_hops_.empty() || (learnt != nullptr && *learnt < *next_hops_.begin());
        return is_first ? learnt : &*next_hops_.begin();
    }

  private:
    std::set<Timer> learnt_;
    std::set<Timer> next_hops_;
};

}  // namespace posthaste::controlplane
