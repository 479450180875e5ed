// SPDX-License-Identifier: BSD-3-Clause
// TcpConnection: one end of a TCP connection.
//
// It has the timers that decide how long an outage lasts for a program: Linux's doubling timeouts,
// TCP_USER_TIMEOUT and keepalive. It has a fixed window, and repeats all of it after a timeout.
#pragma once

#include <functional>

#include "tests/sim/simulator/network/packet.h"

namespace posthaste::sim {

class TcpConnection {
  public:
    TcpConnection(const Flow& leaving,
                  std::size_t window_bytes,
                  std::function<void(const Packet&)> send)
        : flow_(leaving), window_bytes_(window_bytes), send_(std::move(send)) {}

    void attach(Socket& socket) { socket_ = &socket; }

    void call() { transmit(); }

    void receive(const Packet& segment);
    // The socket is gone. What it has written is still sent.
    void close();

    // As those of File.
    [[nodiscard]] std::uint32_t events() const;
    ssize_t read(msghdr& message, int flags);
    ssize_t write(const msghdr& message);

    [[nodiscard]] bool has_ended() const noexcept { return has_ended_; }

    // A caller has completed its handshake.
    [[nodiscard]] bool awaits_socket() const noexcept {
        return acknowledged_ > 0 && socket_ == nullptr && !is_closed_ && !has_ended_;
    }

  private:
    void take_acknowledgement(std::uint32_t up_to);
    void transmit();
    void send(std::uint8_t flags, std::uint32_t sequence, ByteView data = {});
    void time_out();
    void end(int error);
    [[nodiscard]] Time option_or(int name, Time unit, Time otherwise) const;

    Flow flow_;
    std::size_t window_bytes_;
    std::function<void(const Packet&)> send_;
    Socket* socket_ = nullptr;
    // Sequence numbers begin at 0. SYN and FIN take one each.
    std::uint32_t acknowledged_ = 0;
    std::uint32_t sent_ = 0;
    std::uint32_t received_ = 0;
    Bytes unacknowledged_;
    Bytes unread_;
    Time timeout_ = kSecond;
    Time progress_at_ = now();
    Timer timer_{[this] { time_out(); }};
    bool is_closed_ = false;
    bool peer_has_closed_ = false;
    bool has_ended_ = false;
};

}  // namespace posthaste::sim
