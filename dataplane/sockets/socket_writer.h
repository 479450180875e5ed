// SPDX-License-Identifier: BSD-3-Clause
// SocketWriter: one transmit queue of a socket port. It takes the outer headers off the frames,
// joins those for one peer into shared datagrams and trains (GSO), and sends all in one call. One
// worker owns it.
#pragma once

#include <sys/socket.h>

#include <array>
#include <cstdint>
#include <span>

#include "dataplane/sockets/link_speed.h"
#include "dataplane/sockets/local_addresses.h"
#include "dataplane/sockets/sharing_peers.h"
#include "dataplane/sockets/spare_sockets.h"
#include "dataplane/sockets/train_layout.h"
#include "dataplane/sockets/udp_socket.h"
#include "routing/base/counter.h"
#include "routing/frame/message.h"

struct rte_mbuf;

namespace posthaste::dataplane {

class SocketWriter {
  public:
    static constexpr unsigned kFramesMax = 256;  // in one call
    static constexpr unsigned kPayloadBytesMax = 9'000;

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
    SocketWriter(std::span<UdpSocket* const> sockets,
                 const LocalAddresses& locals,
                 SharingPeers& sharing);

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
        bool peer_shares = false;
        unsigned size_kinds = 0;  // of its frames; see size_kind_of()
        TrainLayout layout;
        std::uint16_t first = 0;  // in ordered_
        std::span<iovec> parts;   // frames and padding
        SocketName to;
        alignas(cmsghdr) std::array<std::uint8_t, 96> control;
    };

    struct HostWithoutGso {
        routing::IpAddress ip;
        std::uint64_t until_ms = 0;
    };

    struct HostSpeed {
        routing::IpAddress ip;
        LinkSpeed speed;
    };

    // A frame without its outer headers.
    struct Payload {
        iovec bytes;
        std::uint16_t train;
        std::uint16_t place;  // in that train
        bool begins_datagram;
    };

    void begin_care() noexcept;

    // Whether some host may need a spare, or single datagrams.
    [[nodiscard]] bool takes_care() const noexcept { return now_ms_ < care_until_ms_; }

    [[nodiscard]] SpareSockets& spares_of(const UdpSocket& socket) noexcept;
    [[nodiscard]] HostWithoutGso& gso_place_of(const routing::IpAddress& ip) noexcept;
    [[nodiscard]] bool takes_trains(const Way& way) noexcept;
    [[nodiscard]] bool needs_spare(const Way& way) noexcept;
    [[nodiscard]] Way way_of(const rte_mbuf& frame) const noexcept;
    [[nodiscard]] LinkSpeed& speed_to(const routing::IpAddress& ip) noexcept;
    void agree_on_sharing(const Way& way, routing::WireHeader& header) noexcept;
    void join_train(const Way& way, Payload& payload) noexcept;
    [[nodiscard]] static std::span<iovec> lay_out(const TrainLayout& layout,
                                                  std::span<const Payload* const> payloads,
                                                  std::span<iovec> room) noexcept;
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
    SharingPeers& sharing_;
    bool uses_gso_;
    std::uint64_t now_ms_ = 0;
    std::uint64_t care_until_ms_ = 0;
    unsigned train_count_ = 0;
    std::uint64_t refused_ = 0;  // frames of this call
    std::array<Train, kFramesMax> trains_{};
    std::array<mmsghdr, kFramesMax> messages_{};              // by train
    std::array<iovec, 2 * kFramesMax> parts_{};               // train by train
    std::array<rte_mbuf*, kFramesMax> ordered_{};             // the same
    std::array<std::uint16_t, 2 * kFramesMax> last_train_{};  // by a hash of the peer
    std::array<std::uint8_t, kPayloadBytesMax> joined_{};     // the payload of a chain
    std::array<SpareSockets, 2> spares_;                      // IPv4, IPv6
    std::array<HostWithoutGso, 61> without_gso_{};            // by a hash of the host
    std::array<HostSpeed, 251> speeds_{};                     // the same
    Counters counters_;
};

}  // namespace posthaste::dataplane
