// SPDX-License-Identifier: BSD-3-Clause
// SpareSockets: extra send-only sockets for one transmit queue and IP version. A host whose
// datagrams stay queued in the kernel, as during ARP, is served from one of these, so that it
// cannot fill the main socket's send buffer and block other hosts. README.md has the rules. The
// control thread opens them, and one worker uses them.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <span>

#include "dataplane/sockets/udp_socket.h"

namespace posthaste::dataplane {

class SpareSockets {
  public:
    static constexpr unsigned kCount = 64;

    SpareSockets() = default;
    SpareSockets(const SpareSockets&) = delete;
    SpareSockets& operator=(const SpareSockets&) = delete;

    // Opens up to kCount sockets, as the system allows, with the same UDP port as `beside`.
    void open(const UdpSocket& beside);

    [[nodiscard]] bool empty() const noexcept { return spares_.empty(); }

    // Whether datagrams to `ip` must go through a spare socket instead of the port's main socket.
    [[nodiscard]] bool keeps(const routing::IpAddress& ip, std::uint64_t now_ms) noexcept;

    // Sends on the spare socket assigned to the destination host; requires !empty(). Returns 0 or
    // an errno. ENOBUFS: too much data for that host is queued in the kernel.
    [[nodiscard]] int send(mmsghdr& message, std::uint64_t now_ms) noexcept;

  private:
    // A spare socket. Its byte counts come from the kernel, and include per-datagram overhead.
    struct Spare {
        std::unique_ptr<UdpSocket> socket;
        std::uint32_t bytes = 0;    // in the send buffer at the last measure()
        std::uint64_t drained = 0;  // total bytes that have been seen to leave the send buffer

        // Updates `bytes` and `drained`. Returns the increase of `bytes`.
        std::uint32_t measure() noexcept;
    };

    struct Host {
        routing::IpAddress ip;
        std::uint8_t spare = 0;
        std::uint8_t moves = 0;  // changes of spare socket since the host last had nothing queued
        std::uint16_t last_port = 0;
        bool to_several = false;    // its current spare socket has sent to several of its UDP ports
        std::uint32_t bytes = 0;    // lower bound on the bytes queued for it in that spare socket
        std::uint64_t drained = 0;  // Spare::drained when `bytes` was computed
        std::uint64_t empty_at_ms = 0;
        std::uint64_t progress_at_ms = 0;
        std::uint64_t kept_until_ms = 0;
    };

    // Returns the entry of hosts_ for `ip`. If there is none, returns the entry to overwrite.
    [[nodiscard]] Host& place_of(const routing::IpAddress& ip) noexcept;
    void update(Host& host, std::uint64_t now_ms) noexcept;
    void move_to_emptiest(Host& host, std::uint64_t now_ms) noexcept;
    [[nodiscard]] bool may_move(const Host& host, std::uint64_t now_ms) const noexcept;
    [[nodiscard]] int send_for(Host& host, mmsghdr& message) noexcept;

    std::array<Spare, kCount> places_;
    std::span<Spare> spares_;  // the open sockets in places_
    std::array<Host, 1'024> hosts_;
    std::uint64_t all_measured_at_ms_ = 0;
};

}  // namespace posthaste::dataplane
