// SPDX-License-Identifier: BSD-3-Clause
// PartitionWatch: detects that publishers at another router may have been given lists without this
// router's subscribers, and tells other routers the same of theirs. Control thread only.
//
// A router that was considered dead may have served publishers meanwhile, also if it has restarted
// since. A router that the others did not miss reports that itself, when it meets them.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>

#include "controlplane/cluster/router_member.h"
#include "gossip/claims/route_plane.h"

namespace posthaste::controlplane {

class PartitionWatch {
  public:
    PartitionWatch(gossip::claims::RoutePlane& plane, std::uint64_t now_ms)
        : plane_(plane), started_ms_(now_ms) {}

    void follow(const RouterMember& router, std::uint64_t now_ms);
    void note_session(gossip::claims::RouterId router, std::uint64_t now_ms);
    // A publisher has got a list, although the claims of `overdue` are missing.
    void note_list(std::span<const gossip::claims::RouterId> overdue, std::uint64_t now_ms);
    // Takes the reports that peers have sent since the last call.
    void take_reports(std::uint64_t now_ms);
    // Call it every second, with the routers in the order of their ids. True: a partition has
    // ended.
    [[nodiscard]] bool update(std::span<const RouterMember> routers, std::uint64_t now_ms);

  private:
    // A router that may have given lists without our subscribers.
    struct Lost {
        std::uint64_t since_ms = 0;
        bool has_failed = false;  // false: a peer has only reported it
        unsigned seconds_back = 0;
    };

    struct Peer {
        std::uint64_t session_ms = 0;                   // the start of its last session
        std::optional<std::uint64_t> out_since_ms = 0;  // nullopt: it has had a session since
    };

    void report_lists(gossip::claims::RouterId router, std::uint64_t now_ms);
    void tell_newcomers(gossip::claims::RouterId returned, const Lost& lost);

    gossip::claims::RoutePlane& plane_;
    std::uint64_t started_ms_;
    std::map<gossip::claims::RouterId, Lost> lost_;
    std::map<gossip::claims::RouterId, Peer> peers_;                // those that have had a session
    std::optional<std::uint64_t> ended_ms_;                         // the last end of a partition
    std::map<gossip::claims::RouterId, std::uint64_t> unreported_;  // since when, of overdue ones
    std::optional<std::uint64_t> listed_ms_;                        // the last list
};

}  // namespace posthaste::controlplane
