// SPDX-License-Identifier: BSD-3-Clause
// ChunkPool: memory in chunks of one size, for all that a worker knows of long messages. Each chunk
// is charged to a port, and each port has a share. One thread uses it.
//
// FragmentArray: a number for each fragment of a message, in such chunks.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <new>
#include <vector>

#include "routing/base/fair_shares.h"

namespace posthaste::routing {

using ChunkId = std::uint32_t;  // 0: none

class ChunkPool {
  public:
    static constexpr std::size_t kChunkBytes = 256;

    // Writes to all the memory, so that an lcore never waits for a page.
    ChunkPool(std::size_t bytes, unsigned ports);

    // The chunks that the port may still take.
    [[nodiscard]] std::size_t room_for(std::uint16_t port) const noexcept {
        return shares_.room_for(port, used());
    }

    // Takes a chunk and makes a T in it, by default initialisation. The port must have room.
    template <typename T>
    [[nodiscard]] ChunkId make(std::uint16_t port) noexcept {
        static_assert(sizeof(T) <= kChunkBytes && std::is_trivially_destructible_v<T>);
        const ChunkId id = free_.back();
        free_.pop_back();
        shares_.add(port);
        new (&chunks_[id - 1]) T;
        return id;
    }

    template <typename T>
    [[nodiscard]] T& at(ChunkId id) const noexcept {
        return *std::launder(reinterpret_cast<T*>(&chunks_[id - 1]));
    }

    void give_back(std::uint16_t port, ChunkId id) noexcept {
        free_.push_back(id);
        shares_.remove(port);
    }

    [[nodiscard]] const FairShares& shares() const noexcept { return shares_; }

    [[nodiscard]] std::size_t used() const noexcept { return shares_.places() - free_.size(); }

  private:
    struct alignas(64) Chunk {
        std::array<std::byte, kChunkBytes> bytes;
    };

    std::unique_ptr<Chunk[]> chunks_;
    std::vector<ChunkId> free_;
    FairShares shares_;
};

// A tree whose chunks are made when they are first needed. So its memory follows the fragments that
// have come, not the count that a sender claims. All numbers are 0 at first.
class FragmentArray {
  public:
    FragmentArray() = default;

    explicit FragmentArray(std::uint16_t count) noexcept
        : levels_(count <= kWidth ? 1 : (count <= kWidth * kWidth ? 2 : 3)) {}

    // Null: no chunk has the index yet.
    [[nodiscard]] std::uint32_t* find(const ChunkPool& pool, std::uint32_t index) const noexcept {
        ChunkId id = root_;
        for (unsigned level = levels_; level > 1 && id != 0; --level) {
            id = pool.at<Node>(id).numbers[digit(index, level)];
        }
        return id == 0 ? nullptr : &pool.at<Node>(id).numbers[digit(index, 1)];
    }

    [[nodiscard]] std::uint32_t get(const ChunkPool& pool, std::uint32_t index) const noexcept {
        const std::uint32_t* const number = find(pool, index);
        return number == nullptr ? 0 : *number;
    }

    // The chunks that set() would take.
    [[nodiscard]] std::size_t chunks_for(const ChunkPool& pool, std::uint32_t index) const noexcept;
    void set(ChunkPool& pool, std::uint16_t port, std::uint32_t index, std::uint32_t to) noexcept;

    // Calls `use` with each number that is not 0, and gives back all chunks.
    template <typename Use>
    void clear(ChunkPool& pool, std::uint16_t port, const Use& use) noexcept {
        clear_level<3>(pool, port, root_, levels_, use);
        root_ = 0;
        chunks_ = 0;
    }

    [[nodiscard]] std::uint32_t chunks() const noexcept { return chunks_; }

  private:
    static constexpr unsigned kBits = 6;
    static constexpr unsigned kWidth = 1U << kBits;

    struct Node {
        std::array<std::uint32_t, kWidth> numbers{};
    };

    [[nodiscard]] static unsigned digit(std::uint32_t index, unsigned level) noexcept {
        return index >> kBits * (level - 1) & (kWidth - 1);
    }

    template <unsigned kLevelsMax, typename Use>
    static void clear_level(
        ChunkPool& pool, std::uint16_t port, ChunkId id, unsigned level, const Use& use) noexcept {
        if (id == 0) {
            return;
        }
        for (const std::uint32_t number : pool.at<Node>(id).numbers) {
            if (level == 1 && number != 0) {
                use(number);
            } else if constexpr (kLevelsMax > 1) {
                clear_level<kLevelsMax - 1>(pool, port, number, level - 1, use);
            }
        }
        pool.give_back(port, id);
    }

    ChunkId root_ = 0;
    std::uint16_t levels_ = 1;
    std::uint16_t chunks_ = 0;
};

}  // namespace posthaste::routing
