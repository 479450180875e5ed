// SPDX-License-Identifier: BSD-3-Clause
// Introductions: tells routers of the members that had failed before they started, which gossip
// does not. Those may be behind a partition, or reachable only on the fabric. Control thread only.
//
// The receiver lists the introduced router as a failed member, and so begins to test its paths.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "controlplane/cluster/routers.h"
#include "gossip/membership/membership.h"

namespace posthaste::controlplane {

class Introductions {
  public:
    static constexpr char kTopic = 'I';  // of direct messages

    struct Parts {
        gossip::membership::Membership& membership;
        const Routers& routers;
        const gossip::claims::ClaimStore& claims;
        std::string cluster;
    };

    explicit Introductions(Parts parts) : parts_(std::move(parts)), told_(parts_.claims.self()) {}

    // Empty if the member is unknown, is leaving or has left.
    [[nodiscard]] std::vector<std::uint8_t> of(const std::string& name, std::uint64_t now_ms) const;
    // Of the connected router after `last`, which is advanced. Empty if there is none.
    [[nodiscard]] std::vector<std::uint8_t> of_next_connected(gossip::claims::RouterId& last,
                                                              std::uint64_t now_ms) const;
    // The caller must have authenticated the sender. `linked` is the sender if the introduction
    // came over an open link, which proves that it is from that router's current process. False: it
    // is of no router of this cluster.
    bool take(std::span<const std::uint8_t> introduction,
              std::optional<gossip::claims::RouterId> linked,
              std::uint64_t now_ms);
    // Introduces failed routers to the connected ones, round robin.
    void spread(std::uint64_t now_ms);

  private:
    Parts parts_;
    gossip::claims::RouterId told_;
    gossip::claims::RouterId introduced_{};
    std::uint64_t spread_at_ms_ = 0;
};

}  // namespace posthaste::controlplane
