// SPDX-License-Identifier: BSD-3-Clause
// The limits of memory, for all connections of the process.
#pragma once

#include <ngtcp2/ngtcp2.h>

#include <algorithm>
#include <cstddef>

namespace posthaste::link {

// Each stream may hold so much in each direction.
inline constexpr std::size_t kStreamBytes = 256 << 10;
// A fast stream on a long path grows up to this, while the reserve lasts. Earlier releases send
// without a GapLimit. Random loss leaves a gap for a quarter of these 3 500 packets at most.
inline constexpr std::size_t kStreamBytesMax = 4608 << 10;
inline constexpr std::size_t kReserveBytes = 128 << 20;
// What ngtcp2 holds itself: mostly bytes that have come behind a lost packet.
inline constexpr std::size_t kQuicBytesMax = 256 << 20;

// For ngtcp2. It fails beyond kQuicBytesMax, which ends the connection that has asked.
[[nodiscard]] const ngtcp2_mem* quic_memory();

// What one direction of a stream may hold.
class Allowance {
  public:
    Allowance() = default;
    Allowance(const Allowance&) = delete;
    Allowance& operator=(const Allowance&) = delete;

    ~Allowance() { shrink(); }

    [[nodiscard]] std::size_t bytes() const { return kStreamBytes + borrowed_; }

    // Doubles it if it can. Returns the bytes that were added.
    std::size_t grow() {
        const std::size_t more = std::min({bytes(), kStreamBytesMax - bytes(), reserve_});
        reserve_ -= more;
        borrowed_ += more;
        return more;
    }

    void shrink() {
        reserve_ += borrowed_;
        borrowed_ = 0;
    }

  private:
    static inline std::size_t reserve_ = kReserveBytes;
    std::size_t borrowed_ = 0;
};

}  // namespace posthaste::link
