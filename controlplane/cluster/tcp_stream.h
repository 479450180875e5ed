// SPDX-License-Identifier: BSD-3-Clause
// TcpStream: a non-blocking TCP connection and its send buffer. The owner bounds the buffer.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "controlplane/cluster/watch.h"

namespace posthaste::controlplane {

class TcpStream {
  public:
    enum class Read : std::uint8_t { bytes, nothing, ended };

    TcpStream(Descriptor socket, Readiness as, bool connecting)
        : socket_(std::move(socket)), as_(as), connecting_(connecting), writing_(connecting) {}

    // False: the socket cannot be added to epoll.
    [[nodiscard]] bool watch(Watch& watch);

    [[nodiscard]] int fd() const noexcept { return socket_.get(); }

    [[nodiscard]] bool connecting() const noexcept { return connecting_; }

    // Whether a retransmission timeout has passed without an ACK.
    [[nodiscard]] bool is_stalled() const;

    // Call it when the socket of a pending connection is ready. False: the connection failed.
    [[nodiscard]] bool finish_connect(Watch& watch);

    [[nodiscard]] Read read(std::span<std::uint8_t> room, std::size_t& count);

    // The send buffer. Append to it, then call flush().
    [[nodiscard]] std::vector<std::uint8_t>& out() noexcept { return out_; }

    [[nodiscard]] std::size_t waiting() const noexcept { return out_.size() - sent_; }

    // Sends as much as the socket takes. The rest is sent when it is writable again. False: the
    // connection is broken.
    [[nodiscard]] bool flush(Watch& watch);
    // Reads and discards input. Closing a socket with unread input would reset the connection,
    // and the peer could lose our last bytes.
    void discard_input();

  private:
    void want_writing(Watch& watch, bool writing);

    Descriptor socket_;
    Readiness as_;
    bool connecting_;
    bool writing_;  // EPOLLOUT is watched
    std::vector<std::uint8_t> out_;
    std::size_t sent_ = 0;
};

}  // namespace posthaste::controlplane
