// SPDX-License-Identifier: BSD-3-Clause
// MemberStreams: the TCP connections of membership, one for each exchange. It carries out the
// requests of Membership and reports what arrives.
//
// Limits: kStreamsMax connections. Peers may open kAcceptedMax of them, and one address
// kAcceptedOfOneMax, including those that are closing. So some are always left for this router.
// Each buffers at most kWaitingMax bytes. A closed connection has kLingerMs to send the rest.
#pragma once

#include <cstdint>
#include <optional>
#include <unordered_map>
#include <vector>

#include "controlplane/cluster/tcp_stream.h"
#include "gossip/membership/membership.h"

namespace posthaste::controlplane {

class MemberStreams {
  public:
    static constexpr std::size_t kStreamsMax = 256;
    static constexpr std::size_t kAcceptedMax = 192;
    static constexpr std::size_t kAcceptedOfOneMax = 48;
    static constexpr std::size_t kWaitingMax = 32U << 20;
    static constexpr std::uint64_t kLingerMs = 10'000;

    MemberStreams(Watch& watch,
                  gossip::membership::Membership& membership,
                  const routing::IpAddress& local);

    // While Membership takes no more streams, callers wait in the listener's backlog.
    void accept(const Descriptor& listener, std::uint64_t now_ms);
    // Call it once a turn: the listener is watched only while there is room.
    void watch_listener(const Descriptor& listener);
    // Serves the ready streams that this router has opened, so that the answer to a ping does not
    // wait behind the route connections.
    void serve_own(const TurnBudget& budget, std::uint64_t now_ms);
    // Serves a ready socket. True: the budget of the turn ended before the work.
    bool serve(gossip::membership::StreamId number, const TurnBudget& budget, std::uint64_t now_ms);
    void apply(std::vector<gossip::membership::StreamOut> wanted, std::uint64_t now_ms);
    void end_lingering(std::uint64_t now_ms);

    // At the end: Membership is not told.
    void close_all() noexcept { streams_.clear(); }

    [[nodiscard]] std::size_t count() const noexcept { return streams_.size(); }

    [[nodiscard]] std::uint64_t refused() const noexcept { return refused_; }

  private:
    struct Stream {
        TcpStream tcp;
        std::optional<SocketAddress> caller{};  // set if the peer connected
        bool closing = false;
        std::uint64_t until_ms = 0;  // when closing is given up
    };

    using Streams = std::unordered_map<gossip::membership::StreamId, Stream>;

    [[nodiscard]] gossip::membership::StreamId next_number();
    [[nodiscard]] bool is_full() const;
    [[nodiscard]] bool accepts_from(const SocketAddress& caller) const;
    void connect(const gossip::membership::StreamOut& wanted);
    void write(Streams::iterator stream, std::span<const std::uint8_t> bytes);
    void close(Streams::iterator stream, std::uint64_t now_ms);
    // Reports the end to Membership, unless Membership has ended the connection itself.
    void end(Streams::iterator stream);

    Watch& watch_;
    gossip::membership::Membership& membership_;
    routing::IpAddress local_;
    Streams streams_;
    gossip::membership::StreamId next_ = gossip::membership::kAcceptedStreams;
    std::vector<std::uint8_t> room_;
    std::uint64_t refused_ = 0;
    bool listens_ = true;
};

}  // namespace posthaste::controlplane
