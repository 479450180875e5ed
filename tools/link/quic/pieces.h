// SPDX-License-Identifier: BSD-3-Clause
// QUIC needs packets of 1 200 bytes for its handshake. A narrower path gets them in pieces.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "tools/link/base/byte_queue.h"
#include "tools/link/base/id.h"

namespace posthaste::link {

using Packet = std::vector<std::uint8_t>;

inline constexpr std::size_t kPieceBytesMax = 400;  // of the packet

// The end of its authentication tag, which tells it from other packets.
[[nodiscard]] std::uint64_t tag_of(Bytes packet);

// Three datagrams, each of which passes the narrowest path that the client library supports.
[[nodiscard]] std::vector<Packet> pieces_of(Bytes packet);

[[nodiscard]] bool is_piece(Bytes datagram);

class Reassembly {
  public:
    // Anyone can begin a packet. A further one displaces the oldest.
    static constexpr std::size_t kPacketsMax = 256;

    // Returns the packet that this piece completes.
    [[nodiscard]] std::optional<Packet> take(const Id& from, Bytes piece);

  private:
    struct Partial {
        Id from;
        std::uint64_t tag;
        std::vector<Packet> pieces;
    };

    std::deque<Partial> partial_;
};

}  // namespace posthaste::link
