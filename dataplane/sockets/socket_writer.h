// SPDX-License-Identifier: BSD-3-Clause
// SocketWriter: one transmit queue of a socket port. It takes the outer headers off the frames,
// joins those for one peer into trains (GSO), and sends all in one call. One worker owns it.
#pragma once

#include <sys/socket.h>

#include <array>
#include <cstdint>
#include <span>

#include "dataplane/sockets/local_addresses.h"
#include "dataplane/sockets/udp_socket.h"
#include "routing/base/counter.h"

struct rte_mbuf;

namespace posthaste::dataplane {

class SocketWriter {
  public:
    static constexpr unsigned kFramesMax = 256;  // in one call

    struct Counters {
        routing::Counter frames;
        routing::Counter bytes;
        routing::Counter errors;  // frames that the kernel has refused
    };

    // `sockets` has one for each address of the port. All arguments outlive the writer.
    SocketWriter(std::span<UdpSocket* const> sockets, const LocalAddresses& locals);

    // Returns how many frames are done with; the caller frees them. If the send buffer is full, the
    // others are moved behind them. Frames to one peer keep their order.
    [[nodiscard]] unsigned send(std::span<rte_mbuf*> frames) noexcept;

    // Any thread may read them.
    [[nodiscard]] const Counters& counters() const noexcept { return counters_; }

  private:
    // What all datagrams of a train have in common.
    struct Way {
        routing::IpAddress peer;
        routing::Mac peer_mac;
        std::uint16_t peer_port = 0;
        std::uint8_t traffic_class = 0;
        UdpSocket* socket = nullptr;  // null: the frame cannot be sent

        friend bool operator==(const Way&, const Way&) = default;
    };

    // Datagrams of one size; only the last one may be shorter. It may have just one.
    struct Train {
        Way way;
        std::uint32_t segment_bytes = 0;
        std::uint16_t first = 0;  // in parts_
        std::uint16_t count = 0;
        std::uint16_t room = 0;  // for further datagrams
        SocketName to;
        alignas(cmsghdr) std::array<std::uint8_t, 96> control;
    };

    [[nodiscard]] Way way_of(const rte_mbuf& frame) const noexcept;
    [[nodiscard]] std::uint16_t join_train(const Way& way, std::uint32_t bytes) noexcept;
    void form_trains(std::span<rte_mbuf* const> frames) noexcept;
    void address(Train& train, std::span<iovec> parts, msghdr& message) const noexcept;
    // Returns the number of trains that are done with.
    [[nodiscard]] unsigned send_trains() noexcept;
    void send_singly(Train& train) noexcept;
    void count_refused(const Way& way, int error, unsigned frames) noexcept;

    std::span<UdpSocket* const> sockets_;
    const LocalAddresses& locals_;
    bool uses_gso_;
    unsigned train_count_ = 0;
    std::uint64_t refused_ = 0;  // frames of this call
    std::array<Train, kFramesMax> trains_{};
    std::array<mmsghdr, kFramesMax> messages_{};              // by train
    std::array<iovec, kFramesMax> parts_{};                   // train by train
    std::array<rte_mbuf*, kFramesMax> ordered_{};             // the same
    std::array<std::uint16_t, 2 * kFramesMax> last_train_{};  // by a hash of the peer
    std::array<std::uint8_t, 9'000> joined_{};                // the payload of a chain
    Counters counters_;
};

}  // namespace posthaste::dataplane
