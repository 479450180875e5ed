// SPDX-License-Identifier: BSD-3-Clause
// PathReplies: the latest reply to the path tests of each path, written by workers.
//
// Replies reach the control thread through a punt ring, where they can be delayed or lost. So the
// control thread checks this table before it considers a path silent.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <optional>

namespace posthaste::dataplane {

class PathReplies {
  public:
    // A path test's message number has the path's adjacency in the upper bits and a counter in the
    // lower bits. If a bit between the two fields is set, the number does not belong to a path
    // test.
    static constexpr unsigned kAdjacencyShift = 48;
    static constexpr unsigned kCountBits = 46;

    struct Reply {
        std::uint64_t number = 0;
        bool knows_detours = false;
    };

    explicit PathReplies(std::uint64_t session) : session_(session) {}

    // Records a reply, unless it is for another session or kind of frame. Any worker.
    void note(std::uint64_t session, const Reply& reply) noexcept {
        const std::uint64_t count = reply.number & ((std::uint64_t{1} << kAdjacencyShift) - 1);
        if (session == session_ && count >> kCountBits == 0) {
            last_[reply.number >> kAdjacencyShift].store(
                count << 1U | (reply.knows_detours ? 1U : 0U), std::memory_order_relaxed);
        }
    }

    // Returns and clears the path's latest reply; nullopt if there is none. Control thread.
    [[nodiscard]] std::optional<Reply> take(std::uint16_t adjacency) noexcept {
        const std::uint64_t noted = last_[adjacency].exchange(0, std::memory_order_relaxed);
        if (noted == 0) {
            return std::nullopt;
        }
        return Reply{std::uint64_t{adjacency} << kAdjacencyShift | noted >> 1U, (noted & 1U) != 0};
    }

  private:
    std::uint64_t session_;
    // Indexed by adjacency: the test's counter << 1 | knows_detours. 0: no reply.
    std::array<std::atomic<std::uint64_t>, std::size_t{1} << (64 - kAdjacencyShift)> last_{};
};

}  // namespace posthaste::dataplane
