// SPDX-License-Identifier: BSD-3-Clause
// RouteLinks: the TCP connections on which routers exchange claims. Control thread only.
// `now_ms` is the clock of claims.
//
// Of two routers the one with the lower id connects, and tries again while the other is alive.
// An incoming connection must come from the address of a known router, and its first message
// must name a router at that address. The route plane learns of the connection after that. Data
// is taken from the plane only when the socket can send it. LinkLimits bound the connections.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "controlplane/cluster/backoff.h"
#include "controlplane/cluster/routers.h"
#include "controlplane/cluster/tcp_stream.h"
#include "gossip/claims/route_plane.h"
#include "gossip/seal/sealed_stream.h"
#include "routing/base/token_bucket.h"

namespace posthaste::controlplane {

// Set in the connection ids of FabricLinks, and in no others.
inline constexpr gossip::claims::ConnectionId kFabricConnectionBit = 0x8000'0000;

// Reasons to end a connection before the route plane learns of it. Errors of the encryption have
// their own names (StreamRefusal).
enum class LinkRefusal : std::uint8_t {
    unknown_source,  // no known router has this address
    too_many_links,
    too_often,  // more than calls_per_second from this address
    handshake_timeout,
    foreign_router,  // the router it names does not have this address
    count,
};

inline constexpr std::array<std::string_view, static_cast<std::size_t>(LinkRefusal::count)>
    kLinkRefusalNames = {
        "unknown-source", "too-many-links", "too-often", "handshake-timeout", "foreign-router"};

struct LinkCounters {
    std::uint64_t dialled = 0;
    std::uint64_t dials_failed = 0;
    std::uint64_t accepted = 0;
    std::uint64_t ended = 0;  // after they were up
    std::array<std::uint64_t, static_cast<std::size_t>(LinkRefusal::count)> refused{};
    std::array<std::uint64_t, static_cast<std::size_t>(gossip::seal::StreamRefusal::count)>
        seal_refused{};
};

struct LinkLimits {
    std::size_t links_max = 512;
    std::size_t strangers_max =
        4;  // connections for each router at an address before their first message
    std::uint32_t calls_per_second = 20;  // for each source address
    std::uint64_t handshake_ms = 5'000;
    // NAT may hide who calls. All callers from addresses of no router then share one limit.
    bool takes_any_source = false;
};

class RouteLinks {
  public:
    RouteLinks(Watch& watch,
               gossip::claims::RoutePlane& plane,
               const Routers& routers,
               const gossip::seal::Keyring& keyring,
               const std::string& cluster,
               const routing::IpAddress& local,
               const LinkLimits& limits,
               std::uint64_t random_seed);

    void accept(const Descriptor& listener, std::uint64_t now_ms);
    // Serves a ready socket. True: the budget of the turn ended before the work.
    bool serve(gossip::claims::ConnectionId link, const TurnBudget& budget, std::uint64_t now_ms);
    // Ends connections that are overdue or that the plane has closed. Connects to routers that
    // are due.
    void maintain(std::uint64_t now_ms);
    // Sends data of the plane, on the links that have some. True: the budget of the turn ended
    // before the work.
    bool send(const TurnBudget& budget, std::uint64_t now_ms);
    // Ends the connection to a router that has failed, or was removed from the cluster.
    void hang_up(gossip::claims::RouterId router, std::uint64_t now_ms);
    // A router says that it has no connection with us. Ours ends, unless it is too new for that.
    void hang_up_stale(gossip::claims::RouterId router, std::uint64_t now_ms);
    // A router is back. A call that still waits for it begins again, without a pause.
    void call_anew(gossip::claims::RouterId router, std::uint64_t now_ms);
    void postpone_call(gossip::claims::RouterId router, std::uint64_t until_ms);
    // Whether the session with the router runs over TCP, and gets no ACKs.
    [[nodiscard]] bool is_stalled(gossip::claims::RouterId router) const;

    // At the end: the route plane is not told.
    void close_all() noexcept { links_.clear(); }

    [[nodiscard]] std::size_t count() const noexcept { return links_.size(); }

    [[nodiscard]] const LinkCounters& counters() const noexcept { return counters_; }

  private:
    struct Link {
        TcpStream tcp;
        gossip::seal::SealedStream seal;
        bool initiated = false;
        std::optional<gossip::claims::RouterId>
            router;  // the router we connect to, or the one that the first message names
        routing::IpAddress from;  // source address of an incoming connection
        std::uint64_t begun_ms = 0;
        bool known_to_plane = false;
        bool is_queued = false;     // it is in `sending_`
        gossip::seal::Bytes first;  // bytes received before the first message is complete
    };

    enum class End : std::uint8_t { lost, refused };

    [[nodiscard]] std::uint64_t draw();
    [[nodiscard]] gossip::seal::SealedStream new_seal(bool initiated) const;
    [[nodiscard]] gossip::claims::ConnectionId next_number();
    [[nodiscard]] std::optional<LinkRefusal> judge_caller(const routing::IpAddress& from,
                                                          std::uint64_t now_ms);
    void refuse(LinkRefusal why);
    // Null: the socket cannot be added to epoll.
    [[nodiscard]] Link* add(Descriptor socket, bool initiated, std::uint64_t now_ms);
    void greet(Link& link);
    void call(const RouterMember& router, std::uint64_t now_ms);
    void name_router(gossip::claims::ConnectionId number,
                     Link& link,
                     gossip::claims::RouterId router);
    void queue_to_send(gossip::claims::ConnectionId number, Link& link);
    void end_overdue(std::uint64_t now_ms);
    // False: the link has ended.
    [[nodiscard]] bool take(gossip::claims::ConnectionId number,
                            std::span<const std::uint8_t> bytes,
                            std::uint64_t now_ms);
    [[nodiscard]] bool introduce(gossip::claims::ConnectionId number,
                                 Link& link,
                                 std::uint64_t now_ms);
    // True: the budget of the turn ended before the work.
    [[nodiscard]] bool send_some(gossip::claims::ConnectionId number,
                                 Link& link,
                                 const TurnBudget& budget,
                                 std::uint64_t now_ms);
    void end(gossip::claims::ConnectionId number, End how, std::uint64_t now_ms);

    Watch& watch_;
    gossip::claims::RoutePlane& plane_;
    const Routers& routers_;
    const gossip::seal::Keyring& keyring_;
    std::uint32_t cluster_;
    routing::IpAddress local_;
    LinkLimits limits_;
    std::uint64_t random_state_;
    std::map<gossip::claims::ConnectionId, Link> links_;
    std::unordered_map<gossip::claims::RouterId, Backoff> calls_;
    std::unordered_map<routing::IpAddress, routing::TokenBucket, routing::IpAddressHash> callers_;
    gossip::claims::ConnectionId last_number_ = 0;
    std::unordered_multimap<gossip::claims::RouterId, gossip::claims::ConnectionId> by_router_;
    std::deque<gossip::claims::ConnectionId> sending_;  // links that may have data to send
    gossip::claims::RouterId called_{};                 // the last router that maintain() called
    std::uint64_t maintained_ms_ = 0;
    std::vector<std::uint8_t> room_;
    gossip::seal::Bytes plain_;
    LinkCounters counters_;
};

}  // namespace posthaste::controlplane
