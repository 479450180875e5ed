// SPDX-License-Identifier: BSD-3-Clause
// SpareSockets: further send buffers of one transmit queue, for one version of IP. They keep hosts
// whose datagrams stay in the kernel apart from the others; README.md has the rules. The control
// thread opens them, and one worker uses them.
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

    // Opens as many as the system allows. `beside` has their UDP port.
    void open(const UdpSocket& beside);

    [[nodiscard]] bool empty() const noexcept { return spares_.empty(); }

    // Whether the host must stay off the port's own socket.
    [[nodiscard]] bool keeps(const routing::IpAddress& ip, std::uint64_t now_ms) noexcept;

    // Returns 0 or an errno. ENOBUFS: the host has too much in the kernel. Needs a spare.
    [[nodiscard]] int send(mmsghdr& message, std::uint64_t now_ms) noexcept;

  private:
    // Bytes are as the kernel counts them: with its overhead.
    struct Spare {
        std::unique_ptr<UdpSocket> socket;
        std::uint32_t bytes = 0;    // at the last measurement
        std::uint64_t drained = 0;  // the sum of all decreases

        std::uint32_t measure() noexcept;  // returns the increase
    };

    struct Host {
        routing::IpAddress ip;
        std::uint8_t spare = 0;
        std::uint8_t moves = 0;  // to another spare, since `empty_at_ms`
        std::uint16_t last_port = 0;
        bool to_several = false;    // UDP ports, since it has got its spare
        std::uint32_t bytes = 0;    // it has at least these in its spare
        std::uint64_t drained = 0;  // of its spare, when `bytes` was computed
        std::uint64_t empty_at_ms = 0;
        std::uint64_t progress_at_ms = 0;
        std::uint64_t kept_until_ms = 0;
    };

    // The host's entry, or else the one that it may replace.
    [[nodiscard]] Host& place_of(const routing::IpAddress& ip) noexcept;
    void update(Host& host, std::uint64_t now_ms) noexcept;
    void move_to_emptiest(Host& host, std::uint64_t now_ms) noexcept;
    [[nodiscard]] bool may_move(const Host& host, std::uint64_t now_ms) const noexcept;
    [[nodiscard]] int send_for(Host& host, mmsghdr& message) noexcept;

    std::array<Spare, kCount> places_;
    std::span<Spare> spares_;  // the open ones
    std::array<Host, 1'024> hosts_;
    std::uint64_t all_measured_at_ms_ = 0;
};

}  // namespace posthaste::dataplane
