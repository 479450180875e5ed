// SPDX-License-Identifier: BSD-3-Clause
// FabricLinks: carries the route plane's session with a router over the fabric while the TCP
// connection is stalled or missing. Control thread only; it has no socket.
//
// The route plane keeps the newer of two sessions, so a fabric link replaces the TCP connection,
// and the next TCP connection replaces the link. routing/wire-format.md defines the datagrams.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "controlplane/cluster/claims_clock.h"
#include "controlplane/cluster/cluster.h"
#include "controlplane/cluster/fabric_stream.h"
#include "controlplane/cluster/introductions.h"

namespace posthaste::controlplane {

class FabricLinks {
  public:
    struct Parts {
        gossip::claims::RoutePlane& plane;
        ClaimsClock& clock;
        const gossip::membership::Membership& membership;
        const Routers& routers;
        RouteLinks& tcp;
        Introductions& introductions;
    };

    explicit FabricLinks(const Parts& parts) : parts_(parts) {}

    // Opens and closes links. Call it first in a turn.
    void maintain(std::uint64_t now_ms);
    // Queues a datagram for serve().
    void receive(std::span<const std::uint8_t> datagram);
    // Both return true if there is more to do.
    [[nodiscard]] bool serve(const TurnBudget& budget, std::uint64_t now_ms);
    [[nodiscard]] bool send(std::uint64_t now_ms);

    [[nodiscard]] FabricDatagrams take_output() { return std::exchange(output_, {}); }

    // Whether a session that has just come up only continues the previous one on the other network.
    [[nodiscard]] bool is_switchover(gossip::claims::RouterId router, std::uint64_t now_ms) const;

    [[nodiscard]] std::size_t count() const noexcept { return links_.size(); }

  private:
    enum class Kind : std::uint8_t { open = 1, data = 2, reset = 3 };

    // Each end contributes a random number to a link, so datagrams of other links do not match it.
    struct Nonces {
        std::uint64_t own = 0;
        std::uint64_t remote = 0;
        friend bool operator==(const Nonces&, const Nonces&) = default;
    };

    struct Link {
        Nonces nonces{};
        gossip::claims::ConnectionId connection = 0;
        std::uint64_t opened_ms = 0;
        std::uint64_t heard_ms = 0;
        std::uint64_t bulk_mark = 0;  // bytes_delivered() when TCP was last postponed
        gossip::claims::RouterId introduced{};
        FabricStream stream{};
    };

    // A router that responds on the fabric.
    struct Peer {
        std::uint64_t next_nonce = 0;  // 0: none was offered
        std::uint64_t active_until_ms = 0;
        std::uint64_t open_at_ms = 0;
        std::uint64_t session_until_ms = 0;             // a new session before then is a switchover
        std::optional<std::uint64_t> waits_since_ms{};  // for a TCP connection
    };

    [[nodiscard]] bool is_usable(const RouterMember* router) const;
    [[nodiscard]] bool needs_link(const RouterMember& router, Peer& peer, std::uint64_t now_ms);
    void maintain_peer(const RouterMember& router, std::uint64_t now_ms);
    [[nodiscard]] std::uint64_t offer_nonce(gossip::claims::RouterId router, std::uint64_t now_ms);
    void take(std::span<const std::uint8_t> plain, std::uint64_t now_ms);
    void take_open(gossip::claims::RouterId from,
                   const Nonces& nonces,
                   std::span<const std::uint8_t> body,
                   std::uint64_t now_ms);
    void take_data(gossip::claims::RouterId from,
                   const Nonces& nonces,
                   std::span<const std::uint8_t> body,
                   std::uint64_t now_ms);
    // Null: there is no link with these nonces.
    [[nodiscard]] Link* find(gossip::claims::RouterId router, const Nonces& nonces);
    void establish(gossip::claims::RouterId router, const Nonces& nonces, std::uint64_t now_ms);
    void close(gossip::claims::RouterId router, std::uint64_t now_ms);
    void emit(gossip::claims::RouterId to,
              Kind kind,
              const Nonces& nonces,
              std::span<const std::uint8_t> body);
    [[nodiscard]] std::vector<std::uint8_t> associated_data(gossip::claims::RouterId to) const;

    Parts parts_;
    std::map<gossip::claims::RouterId, Peer> peers_;
    std::map<gossip::claims::RouterId, Link> links_;
    std::deque<std::vector<std::uint8_t>> input_;
    FabricDatagrams output_;
    gossip::claims::ConnectionId last_connection_ = 0;
    gossip::claims::RouterId maintained_{};  // the last router of each round robin
    gossip::claims::RouterId served_{};
    std::uint64_t maintain_at_ms_ = 0;
};

}  // namespace posthaste::controlplane
