// SPDX-License-Identifier: BSD-3-Clause
// Datagrams: the UDP socket of membership, read and written in batches. Datagrams that the
// socket does not take wait, at most kWaitingMax. Further ones are dropped and counted; gossip
// repeats itself.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <span>
#include <vector>

#include "controlplane/cluster/watch.h"
#include "gossip/membership/view.h"

namespace posthaste::controlplane {

class Datagrams {
  public:
    static constexpr std::size_t kWaitingMax = 4'096;

    using Take = std::function<void(const SocketAddress& from, std::span<const std::uint8_t>)>;

    explicit Datagrams(Descriptor socket);
    ~Datagrams();
    Datagrams(const Datagrams&) = delete;
    Datagrams& operator=(const Datagrams&) = delete;

    [[nodiscard]] bool watch(Watch& watch);
    // True: the budget of the turn ended before the socket was empty.
    bool receive(const TurnBudget& budget, const Take& take);
    void send(gossip::membership::DatagramOut datagram);
    // Sends until the budget of the turn ends.
    void flush(Watch& watch);

    // How long the oldest datagram that receive() has left in the socket may have waited.
    [[nodiscard]] std::uint64_t unread_ms() const;
    // Datagrams that the kernel has lost because the socket was full. The count wraps.
    [[nodiscard]] std::uint32_t lost() const;

    void close() noexcept { socket_.reset(); }

    [[nodiscard]] std::uint64_t dropped() const noexcept { return dropped_; }

    // Datagrams that the kernel refused: no route, or the wrong address family.
    [[nodiscard]] std::uint64_t refused() const noexcept { return refused_; }

  private:
    struct Room;

    Descriptor socket_;
    std::unique_ptr<Room> room_;
    std::deque<gossip::membership::DatagramOut> out_;
    bool writing_ = false;
    bool has_unread_ = false;
    std::uint64_t dropped_ = 0;
    std::uint64_t refused_ = 0;
};

}  // namespace posthaste::controlplane
