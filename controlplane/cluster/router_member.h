// SPDX-License-Identifier: BSD-3-Clause
// A router as its member tags describe it: role=posthaste, rid (16 hex digits), rp (port of the
// route plane), dp (ADDRESS:PORT of the fabric), dp2 (a second address there, optional), gso=1
// (its fabric takes GSO trains in one piece), pt=1 (it answers path tests), pp=1 (with a proof),
// pp=2 (it also exchanges claims over the fabric),
// hq=1 (it answers questions about the holder of an id), hb=1 (also those for a stray heartbeat),
// ar=1 (it enforces access rules, and its claims name the tenants of agents), pq=1 (it answers the
// questions of controlplane/peers/), http (ADDRESS:PORT of its status page, unless that is off or
// on loopback), ver (its version; routers of 0.1.0 have no such tag).
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gossip/claims/route_plane.h"
#include "routing/base/address.h"

namespace posthaste::controlplane {

inline constexpr const char* kVersionTag = "ver";
inline constexpr const char* kPeerQuestionsTag = "pq";
inline constexpr const char* kGsoTag = "gso";
inline constexpr const char* kPathProofsTag = "pp";
inline constexpr const char* kHttpTag = "http";
// ADDRESS of a third and a fourth fabric port; optional.
inline constexpr std::array<const char*, 2> kMoreFabricTags = {"dp3", "dp4"};

struct RouterMember {
    std::string name;
    gossip::claims::RouterId id{};
    routing::IpAddress management{};
    std::uint16_t route_port = 0;
    routing::IpAddress fabric{};  // address for frames to its agents
    std::uint16_t fabric_port = 0;
    std::optional<routing::IpAddress> second_fabric{};
    std::vector<routing::IpAddress> more_fabric{};
    bool takes_gso = false;
    bool answers_path_tests = false;
    bool proves_paths = false;
    bool takes_fabric_links = false;
    bool answers_holder_questions = false;
    bool answers_peer_questions = false;
    bool judges_heartbeats = false;
    bool enforces_access = false;
    bool lists_silence = false;  // it never lists a silent subscriber as draining
    gossip::claims::Membership membership = gossip::claims::Membership::alive;
    bool leaving = false;    // it will leave, but still forwards
    bool connected = false;  // its route connection over TCP is up
    bool failed = false;     // it does not answer on the management network
    bool reached = false;    // it answers on the fabric
};

// The id of a router: the first 64 bits of a UUIDv5 of cluster and node name. So a name always
// has the same id. Never 0.
[[nodiscard]] gossip::claims::RouterId router_id_of(std::string_view cluster,
                                                    std::string_view node);

}  // namespace posthaste::controlplane
