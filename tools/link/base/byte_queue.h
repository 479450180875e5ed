// SPDX-License-Identifier: BSD-3-Clause
// ByteQueue: bytes in the order of their arrival. They stay at their addresses until they are
// dropped, since ngtcp2 points at them. An empty queue holds no memory.
#pragma once

#include <sys/uio.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <span>

namespace posthaste::link {

using Bytes = std::span<const std::uint8_t>;

class ByteQueue {
  public:
    static constexpr std::size_t kChunkBytes = 64 << 10;

    [[nodiscard]] std::size_t size() const { return size_; }

    [[nodiscard]] bool empty() const { return size_ == 0; }

    void append(Bytes bytes);
    // Room at the end, never empty. commit() must follow, and says how much of it was filled.
    [[nodiscard]] std::span<std::uint8_t> space();
    void commit(std::size_t count);
    // Describes the bytes from `offset` on, as far as `parts` has room. Returns the filled parts.
    [[nodiscard]] std::span<iovec> describe(std::size_t offset, std::span<iovec> parts) const;
    // Removes bytes from the front.
    void drop(std::size_t count);

    // The queue must not be empty.
    [[nodiscard]] std::uint8_t front() const { return (*chunks_.front())[begin_]; }

  private:
    using Chunk = std::array<std::uint8_t, kChunkBytes>;

    std::deque<std::unique_ptr<Chunk>> chunks_;
    std::size_t begin_ = 0;  // in the first chunk
    std::size_t size_ = 0;
};

}  // namespace posthaste::link
