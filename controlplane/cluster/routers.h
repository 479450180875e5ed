// SPDX-License-Identifier: BSD-3-Clause
// Routers: the members of the cluster whose tags say that they are routers. Control thread only.
//
// A router's id is a hash of its name, so no other name can take it. At most routers_max are
// kept. If there are more, the one that left first is forgotten.
#pragma once

#include <array>
#include <cstdint>
#include <expected>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "controlplane/cluster/router_member.h"
#include "controlplane/cluster/sockets.h"
#include "gossip/membership/view.h"

namespace posthaste::controlplane {

// Reasons not to accept a member as a router.
enum class MemberRefusal : std::uint8_t {
    bad_tags,    // a tag is missing or invalid
    foreign_id,  // it is not the hash of the name in this cluster
    too_many,
    count,
};

inline constexpr std::array<std::string_view, static_cast<std::size_t>(MemberRefusal::count)>
    kMemberRefusalNames = {"bad-tags", "foreign-id", "too-many-routers"};
// For operators, after "it says it is a router, but".
inline constexpr std::array<std::string_view, static_cast<std::size_t>(MemberRefusal::count)>
    kMemberRefusalReasons = {"one of its tags is missing or cannot be read",
                             "it has another [cluster] name than this router",
                             "the limit [cluster] routers_max is reached"};

using MemberRefusalCounts =
    std::array<std::uint64_t, static_cast<std::size_t>(MemberRefusal::count)>;

[[nodiscard]] gossip::membership::Tags router_tags(gossip::claims::RouterId id,
                                                   std::uint16_t route_port,
                                                   const SocketAddress& fabric,
                                                   const std::optional<routing::IpAddress>& second);
// nullopt: the member is not a router.
[[nodiscard]] std::expected<std::optional<RouterMember>, MemberRefusal> router_of(
    const gossip::membership::MemberView& member, std::string_view cluster);

class Routers {
  public:
    Routers(std::string cluster, gossip::claims::RouterId self, std::size_t routers_max);

    // Forgets a router that has left the cluster, if a new one needs its place. Returns the
    // forgotten router. Routers that failed keep their place, since they return.
    std::optional<RouterMember> make_room(const gossip::membership::MemberEvent& event);
    // Applies a membership event. Returns the router it concerns; nullopt: no router has
    // changed.
    std::optional<RouterMember> take(const gossip::membership::MemberEvent& event);
    void set_connected(gossip::claims::RouterId router, bool connected);
    // Whether the router answers on the fabric. One that does is alive, also if it has failed on
    // the management network. Returns the router if this changes its membership.
    std::optional<RouterMember> set_reached(gossip::claims::RouterId router, bool reached);

    [[nodiscard]] const RouterMember* find(gossip::claims::RouterId router) const;
    // Number of routers with this management address.
    [[nodiscard]] std::size_t at(const routing::IpAddress& address) const;

    [[nodiscard]] const std::map<gossip::claims::RouterId, RouterMember>& all() const noexcept {
        return routers_;
    }

    // Routers that changed since the last call; the last state of each. Those beyond `most` wait.
    [[nodiscard]] std::vector<RouterMember> take_changes(std::size_t most = SIZE_MAX);

    // There were other routers, and each has left the cluster.
    [[nodiscard]] bool have_all_left() const;

    // Names of the live routers that are beyond routers_max.
    [[nodiscard]] const std::set<std::string>& left_out() const noexcept { return left_out_; }

    [[nodiscard]] bool has_room() const noexcept {
        return routers_.size() < routers_max_ || !left_.empty();
    }

    [[nodiscard]] const MemberRefusalCounts& refused() const noexcept { return refused_; }

  private:
    std::optional<RouterMember> put(const gossip::membership::MemberView& member);
    std::optional<RouterMember> forget(const std::string& name);
    void note(const RouterMember& router);

    std::string cluster_;
    gossip::claims::RouterId self_;
    std::size_t routers_max_;
    std::map<gossip::claims::RouterId, RouterMember> routers_;
    std::vector<gossip::claims::RouterId> left_;  // routers that have left, in this order
    std::map<gossip::claims::RouterId, RouterMember> changes_;
    std::set<std::string> left_out_;
    MemberRefusalCounts refused_{};
};

}  // namespace posthaste::controlplane
