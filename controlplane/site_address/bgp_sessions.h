// SPDX-License-Identifier: BSD-3-Clause
// BgpSessions: tells from the packets of one kernel interface whether a BGP session is established.
// Pure.
#pragma once

#include <algorithm>
#include <array>
#include <map>

#include "controlplane/site_address/kernel_packets.h"

namespace posthaste::controlplane {

class BgpSessions {
  public:
    void note(const KernelPacket& packet, bool from_kernel, std::uint64_t now_ms) {
        const auto hold_seconds = bgp_hold_seconds(packet);
        // One port is 179, so this tells a peer's connections apart in both directions.
        const Key key{
            from_kernel ? packet.destination : packet.source,
            (packet.segment[0] ^ packet.segment[2]) << 8 | (packet.segment[1] ^ packet.segment[3])};
        if (ends_connection(packet)) {
            connections_.erase(key);
        }
        if (ends_connection(packet) || !(hold_seconds || shows_bgp_session(packet))) {
            return;
        }
        if (connections_.size() >= kConnectionsMax && !connections_.contains(key)) {
            connections_.erase(std::ranges::min_element(
                connections_, {}, [](const auto& each) { return each.second.heard_ms(); }));
        }
        Connection& connection = connections_[key];
        if (hold_seconds) {
            connection.hold_seconds =
                std::min(connection.hold_seconds.value_or(*hold_seconds), *hold_seconds);
        } else {
            connection.alive_ms[from_kernel ? 1 : 0] = now_ms;
        }
    }

    [[nodiscard]] bool any_established(std::uint64_t now_ms) const {
        return std::ranges::any_of(connections_, [now_ms](const auto& each) {
            const std::uint64_t hold_ms =
                each.second.hold_seconds.value_or(kHoldSeconds) * std::uint64_t{1'000};
            const std::uint64_t heard_ms = each.second.heard_ms();
            return heard_ms != 0 && (hold_ms == 0 || now_ms < heard_ms + hold_ms);
        });
    }

  private:
    static constexpr std::size_t kConnectionsMax = 64;
    static constexpr std::uint16_t kHoldSeconds = 90;  // if a process before this one saw the OPEN

    using Key = std::pair<routing::IpAddress, int>;

    struct Connection {
        std::optional<std::uint16_t> hold_seconds;  // 0: the session needs no keepalives
        std::array<std::uint64_t, 2> alive_ms{};    // of each side; 0: never

        [[nodiscard]] std::uint64_t heard_ms() const { return std::ranges::min(alive_ms); }
    };

    std::map<Key, Connection> connections_;
};

}  // namespace posthaste::controlplane
