// SPDX-License-Identifier: BSD-3-Clause
// The limits of memory, for all connections of the process.
//
// A peer gets more of a limit only while it holds less than what is left. So one peer has half at
// most, and something is always left for the next one.
#pragma once

#include <ngtcp2/ngtcp2.h>

#include <cstddef>
#include <memory>
#include <utility>

namespace posthaste::link {

// Each stream may hold so much in each direction.
inline constexpr std::size_t kStreamBytes = 256 << 10;
// A fast stream on a long path grows up to this, while the reserve lasts.
inline constexpr std::size_t kStreamBytesMax = 4608 << 10;
inline constexpr std::size_t kReserveBytes = 128 << 20;
// QUIC cannot take back a window. So a stream that has given its window back may still get that
// many bytes. They count against the reserve, up to this.
inline constexpr std::size_t kOverdrawnBytes = 4 * kReserveBytes;
// What ngtcp2 holds itself: 85 KB for a connection, and the bytes behind a lost packet.
inline constexpr std::size_t kQuicBytesMax = 1024 << 20;

// What all connections of one listed id hold.
struct Share {
    std::size_t borrowed = 0;  // of the reserve
    std::size_t quic = 0;

    // Whether a further connection leaves enough for the present ones.
    [[nodiscard]] bool has_room() const;
};

// The memory of ngtcp2 for one connection. A refusal ends that connection.
class QuicMemory {
  public:
    QuicMemory();
    QuicMemory(const QuicMemory&) = delete;
    QuicMemory& operator=(const QuicMemory&) = delete;

    [[nodiscard]] const ngtcp2_mem* functions() const { return &functions_; }

    [[nodiscard]] const std::shared_ptr<Share>& share() const { return share_; }

    // Until its peer is proven, a connection has a share of its own.
    void move_to(std::shared_ptr<Share> share);

  private:
    [[nodiscard]] void* resize(void* piece, std::size_t bytes);
    void count(std::size_t before, std::size_t after);

    ngtcp2_mem functions_;
    std::shared_ptr<Share> share_ = std::make_shared<Share>();
    std::size_t bytes_ = 0;
};

// What one direction of a stream may hold.
class Allowance {
  public:
    explicit Allowance(std::shared_ptr<Share> share) : share_(std::move(share)) {}

    Allowance(const Allowance&) = delete;
    Allowance& operator=(const Allowance&) = delete;

    ~Allowance() { shrink_to(0); }

    [[nodiscard]] std::size_t bytes() const { return kStreamBytes + borrowed_; }

    // Its peer holds more of the reserve than is left for the others.
    [[nodiscard]] bool exceeds_share() const;

    // Doubles it if it can.
    void grow();
    // Grows for bytes that have come already. False: even kOverdrawnBytes does not allow that.
    [[nodiscard]] bool cover(std::size_t held);
    void shrink_to(std::size_t held);

  private:
    void set_borrowed(std::size_t borrowed);

    std::shared_ptr<Share> share_;
    std::size_t borrowed_ = 0;
};

}  // namespace posthaste::link
