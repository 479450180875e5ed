// SPDX-License-Identifier: BSD-3-Clause
// ClusterAlarm: the log lines about trouble in the cluster, with its cause and what to do. Pure.
//
// Each trouble is told once, and again after kAgainMs if it goes on. So a peer that tries for ever
// does not fill the log. Control thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "controlplane/cluster/router_member.h"
#include "controlplane/config/config.h"
#include "gossip/membership/view.h"

namespace posthaste::controlplane {

class ClusterAlarm {
  public:
    using SocketAddress = gossip::membership::SocketAddress;

    static constexpr std::uint64_t kAloneMs = 10'000;  // routers that start together need a while
    static constexpr std::uint64_t kAgainMs = 3'600'000;  // until the same trouble is told again
    static constexpr std::size_t kToldMax = 64;  // so many are remembered; others are not told

    struct Line {
        LogLevel level = LogLevel::warning;
        std::string text;
    };

    // Conflicts of names. nullopt: the event is none, or was told before.
    [[nodiscard]] std::optional<Line> on_event(const gossip::membership::MemberEvent& event,
                                               std::uint64_t now_ms);
    // A peer with other keys, or with another label.
    [[nodiscard]] std::optional<Line> on_unreadable(const gossip::membership::UnreadablePeer& peer,
                                                    bool has_keys,
                                                    std::uint64_t now_ms);
    // Call it every turn. `is_alone`: no other member is known. `seeds`: without this router.
    // `unresolved`: a text for each seed whose name has no address.
    [[nodiscard]] std::optional<Line> on_turn(bool is_alone,
                                              const std::vector<SocketAddress>& seeds,
                                              std::uint64_t now_ms,
                                              const std::vector<std::string>& unresolved = {});

    // The last line about a conflict of names, while that lasts; else empty.
    [[nodiscard]] std::string name_conflict(std::uint64_t now_ms) const {
        return now_ms < conflict_until_ms_ ? conflict_ : "";
    }

  private:
    // False: it was told before.
    [[nodiscard]] bool is_news(const std::string& trouble, std::uint64_t now_ms);

    std::map<std::string, std::uint64_t> told_;  // when
    std::string rival_;                          // address of a member that has our name
    std::optional<std::uint64_t> alone_since_ms_;
    bool is_told_alone_ = false;
    std::string conflict_;
    SocketAddress conflict_at_{};
    std::uint64_t conflict_until_ms_ = 0;
};

// The cause and the cure, for a peer that cannot be read.
[[nodiscard]] std::string reason_of(gossip::membership::Refusal why, bool has_keys);

// The line about a router that is out of the cluster: a warning if it has failed, a notice if it
// has left.
[[nodiscard]] ClusterAlarm::Line line_of_loss(const RouterMember& router, bool has_failed);

}  // namespace posthaste::controlplane
