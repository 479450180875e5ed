// SPDX-License-Identifier: BSD-3-Clause
// SocketWriter: one transmit queue of a socket port. It strips the frames' Ethernet, IP and UDP
// headers, combines the frames for each peer into shared datagrams (several frames in one datagram)
// and GSO batches (trains), and sends them with sendmmsg(). Owned by one worker.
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
    static constexpr unsigned kFramesMax = 256;  // the most frames that one send() handles
    static constexpr unsigned kPayloadBytesMax = 9'000;

    struct Counters {
        routing::Counter frames;
        routing::Counter bytes;
        routing::Counter errors;  // frames that were not sent
        routing::Counter stuck;   // errors due to too much data queued for the destination host
        routing::Counter stuck_at_ms;                // time of the last frame counted in `stuck`
        std::array<routing::Counter, 2> stuck_host;  // that frame's destination IP, in two halves
        routing::Counter stuck_family;
    };

    // `sockets`: one for each address of the port. All arguments must outlive the writer.
    SocketWriter(std::span<UdpSocket* const> sockets,
                 const LocalAddresses& locals,
                 SharingPeers& sharing);

    // Returns the number of frames that were sent or dropped, which the caller frees. Reorders
    // `frames` so that these come first; frames to one peer keep their order. Frames are left
    // unsent if the send buffer is full and no SpareSockets are open, if more than kFramesMax are
    // passed, or if one is an mbuf chain, which needs a call of its own.
    [[nodiscard]] unsigned send(std::span<rte_mbuf*> frames) noexcept;

    // Any thread may read the counters.
    [[nodiscard]] const Counters& counters() const noexcept { return counters_; }

  private:
    // The destination and socket that all datagrams of a GSO batch have in common.
    struct Way {
        routing::IpAddress peer;
        routing::Mac peer_mac;
        std::uint16_t peer_port = 0;
        std::uint8_t traffic_class = 0;
        UdpSocket* socket = nullptr;  // null: the frame cannot be sent

        friend bool operator==(const Way&, const Way&) = default;
    };

    // A GSO batch: one or more datagrams of equal size, of which only the last may be shorter.
    struct Train {
        Way way;
        bool peer_shares = false;
        unsigned size_kinds = 0;  // bitwise OR of its frames' size_kind_of(): jumbo or standard
        TrainLayout layout;
        std::uint16_t first = 0;  // index of its first frame in ordered_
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

    // A frame without its Ethernet, IP and UDP headers.
    struct Payload {
        iovec bytes;
        std::uint16_t train;
        std::uint16_t place;  // index of the frame within its GSO batch, trains_[train]
        bool begins_datagram;
    };

    void begin_care() noexcept;

    // Whether the writer has recently used a spare socket or found a route without GSO support. If
    // so, the writer must check for each destination host whether to use a spare socket or to send
    // without GSO.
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
    // Sends the GSO batches in trains_. Returns how many of them were sent or dropped.
    [[nodiscard]] unsigned send_trains() noexcept;
    // send_by_spare() and recover() return 0 or an errno.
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
    std::uint64_t refused_ = 0;  // frames dropped in the current send()
    std::array<Train, kFramesMax> trains_{};
    std::array<mmsghdr, kFramesMax> messages_{};  // one per entry of trains_
    std::array<iovec, 2 * kFramesMax> parts_{};   // storage for Train::parts
    // The frames of the current send(), grouped by GSO batch.
    std::array<rte_mbuf*, kFramesMax> ordered_{};
    // For each peer, by hash: the index in trains_ of its newest GSO batch.
    std::array<std::uint16_t, 2 * kFramesMax> last_train_{};
    // Contiguous copy of the payload of an mbuf chain.
    std::array<std::uint8_t, kPayloadBytesMax> joined_{};
    std::array<SpareSockets, 2> spares_;            // IPv4, IPv6
    std::array<HostWithoutGso, 61> without_gso_{};  // indexed by hash of the host
    std::array<HostSpeed, 251> speeds_{};           // indexed by hash of the host
    Counters counters_;
};

}  // namespace posthaste::dataplane
