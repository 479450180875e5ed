// SPDX-License-Identifier: BSD-3-Clause
// PeerHistory: what the next run of this router must know about outages. Pure.
//
// The first line of its text has the two flags, as 0 or 1. Each peer that has not left has a line
// with its id, the nonce of its generation, the wall time in ms since which it is lost or 0, and
// its introduction in hex.
#pragma once

#include <cstdint>
#include <map>
#include <sstream>
#include <string>

#include "gossip/claims/identity.h"

namespace posthaste::controlplane {

struct PeerHistory {
    struct Peer {
        std::uint64_t boot = 0;
        std::uint64_t lost_wall_ms = 0;
        std::string introduction{};
    };

    std::map<gossip::claims::RouterId, Peer> peers;
    bool has_met = false;     // any run has met a member
    bool has_listed = false;  // any run has given a publisher a list

    // Whether such a list may have lacked the subscribers of this router.
    [[nodiscard]] bool may_have_missed(gossip::claims::RouterId router) const {
        return has_listed && (!peers.contains(router) || peers.at(router).lost_wall_ms != 0);
    }

    [[nodiscard]] std::string to_text() const {
        std::ostringstream text;
        text << has_met << ' ' << has_listed << '\n';
        for (const auto& [router, peer] : peers) {
            text << number(router) << ' ' << peer.boot << ' ' << peer.lost_wall_ms << ' '
                 << peer.introduction << '\n';
        }
        return text.str();
    }

    // Lines that it does not understand are ignored.
    [[nodiscard]] static PeerHistory of_text(const std::string& text) {
        PeerHistory history;
        std::istringstream lines(text);
        lines >> history.has_met >> history.has_listed;
        for (std::string line; std::getline(lines, line);) {
            std::uint64_t id = 0;
            Peer peer;
            if (std::istringstream(line) >> id >> peer.boot >> peer.lost_wall_ms >>
                peer.introduction) {
                history.peers.emplace(gossip::claims::RouterId{id}, std::move(peer));
            }
        }
        return history;
    }
};

}  // namespace posthaste::controlplane
