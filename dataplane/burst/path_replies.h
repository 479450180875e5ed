// SPDX-License-Identifier: BSD-3-Clause
// PathReplies: the last reply that workers have received to the tests of each path.
//
// Replies go to the control thread in a punt ring, where they can wait or be lost. So workers also
// note them here, and the control thread looks here before it takes a path for silent.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <optional>

namespace posthaste::dataplane {

class PathReplies {
  public:
    // The number of a test has the adjacency of its path in the upper bits, and a count in the
    // lower ones. Numbers with one of the bits between them belong to other kinds of frames.
    static constexpr unsigned kAdjacencyShift = 48;
    static constexpr unsigned kCountBits = 46;

    struct Reply {
        std::uint64_t number = 0;
        bool knows_detours = false;
    };

    explicit PathReplies(std::uint64_t session) : session_(session) {}

    // Any worker.
    void note(std::uint64_t session, const Reply& reply) noexcept {
        const std::uint64_t count = reply.number & ((std::uint64_t{1} << kAdjacencyShift) - 1);
        if (session == session_ && count >> kCountBits == 0) {
            last_[reply.number >> kAdjacencyShift].store(
                count << 1U | (reply.knows_detours ? 1U : 0U), std::memory_order_relaxed);
        }
    }

    // Control thread. nullopt: none has come since the last call.
    [[nodiscard]] std::optional<Reply> take(std::uint16_t adjacency) noexcept {
        const std::uint64_t noted = last_[adjacency].exchange(0, std::memory_order_relaxed);
        if (noted == 0) {
            return std::nullopt;
        }
        return Reply{std::uint64_t{adjacency} << kAdjacencyShift | noted >> 1U, (noted & 1U) != 0};
    }

  private:
    std::uint64_t session_;
    // By adjacency.
    std::array<std::atomic<std::uint64_t>, std::size_t{1} << (64 - kAdjacencyShift)> last_{};
};

}  // namespace posthaste::dataplane
