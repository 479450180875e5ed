// SPDX-License-Identifier: BSD-3-Clause
// PacketRing: reads the receive ring of a packet socket (TPACKET_V2), and splits GSO batches
// (trains) into frames.
//
// The kernel truncates a frame at the size of a slot. With PACKET_COPY_THRESH it also queues the
// whole frame on the socket, in the order of the slots, and marks the slot with TP_STATUS_COPY
// (tpacket_rcv() in net/packet/af_packet.c).
//
// The lcore that polls the queue owns it. Any thread may read the counters.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>

#include "dataplane/trains/train.h"
#include "routing/base/counter.h"

struct rte_mbuf;
struct rte_mempool;
struct tpacket2_hdr;

namespace posthaste::dataplane {

class alignas(64) PacketRing {
  public:
    struct Options {
        int socket = -1;
        std::span<std::uint8_t> slots;
        std::uint32_t slot_bytes = 0;
        rte_mempool* pool = nullptr;  // each mbuf must hold the largest frame of a ring slot
        std::uint16_t ethdev = 0;
    };

    // Each segment of a GSO batch counts as a frame.
    struct Counters {
        routing::Counter frames;
        routing::Counter bytes;
        routing::Counter missed;  // segments lost because the socket's buffer was full
    };

    explicit PacketRing(const Options& options) noexcept
        : options_(options), count_(options.slots.size() / options.slot_bytes) {}

    // Fills `frames`, and returns their number. If mbufs run out, frames stay in the ring.
    [[nodiscard]] std::uint16_t receive(std::span<rte_mbuf*> frames) noexcept;

    [[nodiscard]] Counters& counters() noexcept { return counters_; }

  private:
    struct Read {
        std::uint64_t slots = 0;
        std::uint64_t bytes = 0;
    };

    // Returns the index of the ring slot that is `ahead` slots after the next one to read.
    [[nodiscard]] std::size_t index_of(std::size_t ahead) const noexcept {
        return next_ + ahead - (next_ + ahead < count_ ? 0 : count_);
    }

    // Returns the slot at index_of(ahead); null if the kernel has not filled it.
    [[nodiscard]] tpacket2_hdr* filled_slot(std::size_t ahead) const noexcept;
    // take_slot() reads the frame in a ring slot, and take_segment() the next segment of the
    // current GSO batch. Both write the frame to `out`, and return its length; 0: no frame.
    [[nodiscard]] std::uint32_t take_slot(tpacket2_hdr& slot, std::span<std::uint8_t> out) noexcept;
    [[nodiscard]] std::uint32_t take_segment(std::span<std::uint8_t> out) noexcept;
    void load_train(const tpacket2_hdr& slot, std::span<const std::uint8_t> head) noexcept;
    // Reads the oldest full copy of a frame that was too long for its ring slot from the socket.
    // False: there was none, or its length is not `frame_bytes`.
    bool take_copy(std::span<std::uint8_t> out, std::uint32_t frame_bytes) const noexcept;
    [[nodiscard]] bool has_room() const noexcept;

    Options options_;
    std::size_t count_;  // number of slots
    std::size_t next_ = 0;
    Read read_;  // slots and bytes read since the ring was last empty
    // VLAN tag and ol_flags of the frame or GSO batch that was read last.
    std::optional<std::uint16_t> vlan_tag_;
    std::uint64_t flags_ = 0;
    Train train_;
    Counters counters_;
    std::array<std::uint8_t, Train::kBytesMax> train_bytes_{};
};

}  // namespace posthaste::dataplane
