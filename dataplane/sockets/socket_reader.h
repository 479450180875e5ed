// SPDX-License-Identifier: BSD-3-Clause
// SocketReader: one receive queue of a socket port. It reads datagrams in batches, cuts trains and
// shared datagrams apart, and makes a frame of each error. One worker owns it.
#pragma once

#include <sys/socket.h>

#include <array>
#include <cstdint>
#include <memory>
#include <span>

#include "dataplane/sockets/local_addresses.h"
#include "dataplane/sockets/outer_headers.h"
#include "dataplane/sockets/udp_socket.h"
#include "routing/base/counter.h"

struct rte_mbuf;
struct rte_mempool;

namespace posthaste::dataplane {

class SocketReader {
  public:
    struct Counters {
        routing::Counter frames;
        routing::Counter bytes;
        routing::Counter no_mbuf;
    };

    // `sockets` has one for each address of the port. All arguments outlive the reader.
    // `needs_checksums`: frames may leave by a port that is no socket.
    SocketReader(std::span<UdpSocket* const> sockets,
                 LocalAddresses& locals,
                 rte_mempool* pool,
                 const routing::Mac& own_mac,
                 bool needs_checksums);

    // Returns the number of frames.
    [[nodiscard]] unsigned receive(std::span<rte_mbuf*> frames) noexcept;

    // Any thread may read them.
    [[nodiscard]] const Counters& counters() const noexcept { return counters_; }

  private:
    static constexpr unsigned kBatch = 32;
    // A batch of long trains is smaller, so that it stays in the processor's cache.
    static constexpr std::uint32_t kBatchBytes = 192 * 1'024;
    // More than the longest train. Slots of a power of two would share their cache sets.
    static constexpr std::size_t kSlotBytes = 65'536 + 320;

    struct Envelope {
        SocketName from;
        iovec part;
        alignas(cmsghdr) std::array<std::uint8_t, 192> control;
    };

    // What the control messages of a datagram or an error say.
    struct Details {
        Arrival arrival;
        std::uint32_t segment_bytes = 0;  // 0: it is no train
        const cmsghdr* error = nullptr;
    };

    [[nodiscard]] bool read_batch() noexcept;
    [[nodiscard]] std::span<const std::uint8_t> next_frame(std::uint32_t segment_bytes) noexcept;
    [[nodiscard]] unsigned cut(std::span<rte_mbuf*> frames) noexcept;
    [[nodiscard]] Details details_of(const UdpSocket& socket, msghdr& message) noexcept;
    [[nodiscard]] unsigned read_errors(UdpSocket& socket, std::span<rte_mbuf*> frames) noexcept;
    [[nodiscard]] rte_mbuf* frame_of_error(UdpSocket& socket,
                                           msghdr& message,
                                           std::span<const std::uint8_t> quote) noexcept;

    std::span<UdpSocket* const> sockets_;
    LocalAddresses& locals_;
    rte_mempool* pool_;
    routing::Mac own_mac_;
    std::uint64_t checksum_flags_;
    std::unique_ptr<std::uint8_t[]> slots_;  // resident only where datagrams have been
    std::array<mmsghdr, kBatch> messages_{};
    std::array<Envelope, kBatch> envelopes_{};
    std::size_t turn_ = 0;  // the socket of the batch
    unsigned asked_ = kBatch;
    unsigned filled_ = 0;       // messages in the batch
    unsigned current_ = 0;      // the next one to cut
    std::uint32_t offset_ = 0;  // in that one
    std::uint32_t datagram_end_ = 0;
    bool is_shared_ = false;   // that datagram
    std::uint64_t flags_ = 0;  // for the frames of the batch
    std::uint64_t errors_due_tsc_ = 0;
    std::uint64_t error_interval_tsc_;
    Counters counters_;
};

}  // namespace posthaste::dataplane
