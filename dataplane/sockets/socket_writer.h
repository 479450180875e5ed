// SPDX-License-Identifier: BSD-3-Clause
// SocketWriter: one transmit queue of a socket port. It takes the outer headers off the frames,
// joins those for one peer into trains (GSO), and sends all in one call. One worker owns it.
#pragma once

#include <sys/socket.h>

#include <array>
#include <cstdint>
#include <span>

#include "dataplane/sockets/local_addresses.h"
#include "dataplane/sockets/spare_sockets.h"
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
        routing::Counter errors;       // frames that were not sent
        routing::Counter stuck;        // of these: their host has too much in the kernel
        routing::Counter stuck_at_ms;  // the last of these
        std::array<routing::Counter, 2> stuck_host;  // its bytes
        routing::Counter stuck_family;
    };

    // `sockets` has one for each address of the port. All arguments outlive the writer.
    SocketWriter(std::span<UdpSocket* const> sockets, const LocalAddresses& locals);

    // Returns how many frames are done with; the caller frees them. These are all, unless the send
    // buffer is full and there are no spares. The others are then moved behind them. Frames to one
    // peer keep their order.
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

    struct HostWithoutGso {
        routing::IpAddress ip;
        std::uint64_t until_ms = 0;
    };

    void read_clock() noexcept;
    void begin_care() noexcept;

    // Whether some host may need a spare, or single datagrams.
    [[nodiscard]] bool takes_care() const noexcept { return now_ms_ < care_until_ms_; }

    [[nodiscard]] SpareSockets& spares_of(const UdpSocket& socket) noexcept;
    [[nodiscard]] HostWithoutGso& gso_place_of(const routing::IpAddress& ip) noexcept;
    [[nodiscard]] bool takes_trains(const Way& way) noexcept;
    [[nodiscard]] bool needs_spare(const Way& way) noexcept;
    [[nodiscard]] Way way_of(const rte_mbuf& frame) const noexcept;
    [[nodiscard]] std::uint16_t join_train(const Way& way, std::uint32_t bytes) noexcept;
    void form_trains(std::span<rte_mbuf* const> frames) noexcept;
    void address(Train& train,
                 std::span<iovec> parts,
                 msghdr& message,
                 bool by_spare = false) const noexcept;
    // Returns the number of trains that are done with.
    [[nodiscard]] unsigned send_trains() noexcept;
    // These two return 0 or an errno.
    [[nodiscard]] int send_by_spare(Train& train, std::span<iovec> parts) noexcept;
    [[nodiscard]] int recover(Train& train, std::span<iovec> parts, int error) noexcept;
    void send_singly(Train& train) noexcept;
    void count_refused(const Way& way, int error, unsigned frames) noexcept;

    std::span<UdpSocket* const> sockets_;
    const LocalAddresses& locals_;
    bool uses_gso_;
    std::uint64_t now_ms_ = 0;  // stands still unless takes_care()
    std::uint64_t care_until_ms_ = 0;
    unsigned train_count_ = 0;
    std::uint64_t refused_ = 0;  // frames of this call
    std::array<Train, kFramesMax> trains_{};
    std::array<mmsghdr, kFramesMax> messages_{};              // by train
    std::array<iovec, kFramesMax> parts_{};                   // train by train
    std::array<rte_mbuf*, kFramesMax> ordered_{};             // the same
    std::array<std::uint16_t, 2 * kFramesMax> last_train_{};  // by a hash of the peer
    std::array<std::uint8_t, 9'000> joined_{};                // the payload of a chain
    std::array<SpareSockets, 2> spares_;                      // IPv4, IPv6
    std::array<HostWithoutGso, 61> without_gso_{};            // by a hash of the host
    Counters counters_;
};

}  // namespace posthaste::dataplane
