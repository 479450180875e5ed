// SPDX-License-Identifier: BSD-3-Clause
// SocketReader: one receive queue of a socket port. It reads datagrams with recvmmsg(), splits GSO
// batches (trains) and shared datagrams (several frames in one datagram) into frames, and turns
// socket errors into ICMP frames. Owned by one worker.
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

    // `sockets`: one for each address of the port. `needs_checksums`: the router also has a port
    // that is not a socket, so the UDP checksums of received frames must be completed. All
    // arguments must outlive the reader.
    SocketReader(std::span<UdpSocket* const> sockets,
                 LocalAddresses& locals,
                 rte_mempool* pool,
                 const routing::Mac& own_mac,
                 bool needs_checksums);

    // Fills `frames` with new mbufs, and returns their number.
    [[nodiscard]] unsigned receive(std::span<rte_mbuf*> frames) noexcept;

    // Any thread may read the counters.
    [[nodiscard]] const Counters& counters() const noexcept { return counters_; }

  private:
    static constexpr unsigned kBatch = 32;
    // Target number of bytes per recvmmsg(), so that the data fits the CPU's cache. After large GSO
    // batches, the next call asks for fewer than kBatch messages.
    static constexpr std::uint32_t kBatchBytes = 192 * 1'024;
    // Size of one receive buffer. Larger than any GSO batch, and not a power of two, which would
    // map all buffers to the same cache sets.
    static constexpr std::size_t kSlotBytes = 65'536 + 320;

    struct Envelope {
        SocketName from;
        iovec part;
        alignas(cmsghdr) std::array<std::uint8_t, 192> control;
    };

    // The contents of the control messages (cmsg) of a datagram or an error.
    struct Details {
        Arrival arrival;
        std::uint32_t segment_bytes = 0;  // GRO segment size; 0: not a GSO batch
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
    // kBatch receive buffers. Left uninitialized, so that pages take up memory only once written.
    std::unique_ptr<std::uint8_t[]> slots_;
    std::array<mmsghdr, kBatch> messages_{};
    std::array<Envelope, kBatch> envelopes_{};
    std::size_t turn_ = 0;  // index of the socket that was read last
    unsigned asked_ = kBatch;
    unsigned filled_ = 0;       // messages that the last recvmmsg() returned
    unsigned current_ = 0;      // index in messages_ of the message being split into frames
    std::uint32_t offset_ = 0;  // read position in messages_[current_], in bytes
    std::uint32_t datagram_end_ = 0;
    bool is_shared_ = false;   // the current datagram may hold several frames and padding
    std::uint64_t flags_ = 0;  // ol_flags for the frames of the last read
    std::uint64_t errors_due_tsc_ = 0;
    std::uint64_t error_interval_tsc_;
    Counters counters_;
};

}  // namespace posthaste::dataplane
