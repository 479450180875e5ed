// SPDX-License-Identifier: BSD-3-Clause
// KernelRelay: passes BGP and BFD between the hosts on a port's link and its kernel interface, and
// nothing else. Control thread only.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "controlplane/core/frame_io.h"
#include "controlplane/site_address/bgp_sessions.h"
#include "controlplane/site_address/kernel_module.h"
#include "controlplane/site_address/kernel_packets.h"
#include "controlplane/site_address/link_neighbours.h"

namespace posthaste::controlplane {

class KernelRelay {
  public:
    static constexpr std::uint16_t kMtuMax = 1'500;  // of the interfaces

    struct Parts {
        const Config& config;
        const Publisher& publisher;
        FrameIo& io;
        const KernelModule& kernel;
        LinkNeighbours& neighbours;
    };

    struct Direction {
        std::uint64_t packets = 0;
        std::uint64_t session_ms = 0;  // of the last packet that shows_bgp_session(); 0: none
    };

    struct Traffic {
        Direction to_kernel;
        Direction from_kernel;
        BgpSessions sessions;

        // When both sides of BGP were last heard; 0: never.
        [[nodiscard]] std::uint64_t session_ms() const noexcept {
            return std::min(to_kernel.session_ms, from_kernel.session_ms);
        }
    };

    explicit KernelRelay(const Parts& parts) : parts_(parts), traffic_(parts.config.ports.size()) {}

    // As a FrameIo::Receiver.
    [[nodiscard]] bool receive(const dataplane::Punted& punted, std::uint64_t now_ms);
    // Sends some of the kernel's packets. True: there may be more.
    [[nodiscard]] bool send(std::uint64_t now_ms);

    [[nodiscard]] const Traffic& traffic(std::size_t port) const { return traffic_[port]; }

  private:
    void send_packet(std::uint16_t port, std::span<std::uint8_t> bytes, std::uint64_t now_ms);

    Parts parts_;
    std::vector<Traffic> traffic_;
};

}  // namespace posthaste::controlplane
