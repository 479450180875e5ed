// SPDX-License-Identifier: BSD-3-Clause
// KeptFrames: copies of the frames of one message, by the index of their fragment, in a ChunkPool.
// They hold no buffers of the ports, so that no sender can use those up.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "routing/policy/chunk_pool.h"

namespace posthaste::routing {

// What is needed, beside its bytes, to send a frame later.
struct FrameFacts {
    std::uint32_t recipient = UINT32_MAX;  // of a copy of a multicast frame; else all ones
    std::uint16_t ingress = 0;
    std::uint16_t l3 = 0;
    std::uint16_t payload_at = 0;
    std::uint16_t payload_bytes = 0;
    bool was_redirected = false;       // the original has gone on, so a replay leaves it out
    bool has_new_destination = false;  // an ingress policy has redirected these bytes

    [[nodiscard]] bool is_copy() const noexcept { return recipient != UINT32_MAX; }

    [[nodiscard]] std::size_t bytes() const noexcept {
        return std::size_t{payload_at} + payload_bytes;
    }
};

// A whole frame, from its Ethernet header to the end of its payload.
struct WholeFrame {
    static constexpr std::size_t kMax = 2 * 65'536;

    FrameFacts facts;
    const std::uint8_t* data = nullptr;

    [[nodiscard]] std::span<const std::uint8_t> all() const noexcept {
        return {data, facts.bytes()};
    }

    [[nodiscard]] std::span<const std::uint8_t> payload() const noexcept {
        return all().subspan(facts.payload_at);
    }
};

// An index may have several frames. The functions that read concern the newest.
class KeptFrames {
  public:
    KeptFrames() = default;

    explicit KeptFrames(std::uint16_t count) noexcept : heads_(count) {}

    [[nodiscard]] bool empty() const noexcept { return chunks_ == 0; }

    [[nodiscard]] std::uint32_t chunks() const noexcept { return heads_.chunks() + chunks_; }

    // The chunks that add() would take.
    [[nodiscard]] std::size_t chunks_for(const ChunkPool& pool,
                                         std::uint32_t index,
                                         const WholeFrame& frame) const noexcept;
    void add(ChunkPool& pool,
             std::uint16_t port,
             std::uint32_t index,
             const WholeFrame& frame) noexcept;

    // Null: the index has no frame.
    [[nodiscard]] FrameFacts* facts(const ChunkPool& pool, std::uint32_t index) const noexcept;

    // These two need a frame at the index. `buffer` has WholeFrame::kMax bytes.
    [[nodiscard]] WholeFrame read(const ChunkPool& pool,
                                  std::uint32_t index,
                                  std::uint8_t* buffer) const noexcept;
    void remove(ChunkPool& pool, std::uint16_t port, std::uint32_t index) noexcept;

    void clear(ChunkPool& pool, std::uint16_t port) noexcept;

  private:
    FragmentArray heads_;
    std::uint32_t chunks_ = 0;  // of the frames
};

}  // namespace posthaste::routing
