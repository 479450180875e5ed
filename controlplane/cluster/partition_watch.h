// SPDX-License-Identifier: BSD-3-Clause
// PartitionWatch: detects that a router has kept running while this one considered it dead. That
// router has then considered this one dead too. Control thread only.
#pragma once

#include <map>
#include <span>
#include <utility>

#include "controlplane/cluster/router_member.h"
#include "gossip/claims/route_plane.h"

namespace posthaste::controlplane {

class PartitionWatch {
  public:
    // Call it every second. True: a partition has ended.
    [[nodiscard]] bool update(std::span<const RouterMember> routers,
                              const gossip::claims::RoutePlane& plane) {
        bool has_ended = false;
        std::map<gossip::claims::RouterId, Lost> still_lost;
        for (const RouterMember& router : routers) {
            const gossip::claims::Keyspace* const keyspace = plane.store().keyspace(router.id);
            const auto generation =
                keyspace != nullptr ? keyspace->at.generation : gossip::claims::Generation{};
            const auto known = lost_.find(router.id);
            if (known == lost_.end()) {
                if (router.failed && !router.reached) {
                    still_lost.emplace(router.id, Lost{generation, 0});
                }
                continue;
            }
            Lost& lost = known->second;
            const bool is_back = plane.session_of(router.id) != nullptr && keyspace != nullptr;
            lost.seconds_back = is_back ? lost.seconds_back + 1 : 0;
            if (lost.seconds_back < kSecondsToReadClaims) {
                still_lost.insert(*known);
            } else {
                has_ended |= generation == lost.generation;
            }
        }
        lost_ = std::move(still_lost);
        return has_ended;
    }

  private:
    static constexpr unsigned kSecondsToReadClaims = 2;

    struct Lost {
        gossip::claims::Generation generation;  // a restart changes it
        unsigned seconds_back = 0;
    };

    std::map<gossip::claims::RouterId, Lost> lost_;
};

}  // namespace posthaste::controlplane
