// SPDX-License-Identifier: BSD-3-Clause
// PathReplies: for each path to another router, the latest reply to a path test (a liveness probe).
// Written by workers.
//
// Workers also pass the replies to the control thread through a punt ring, where they can be
// delayed or lost. The control thread therefore checks this table before it considers a test
// unanswered.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <optional>

namespace posthaste::dataplane {

class PathReplies {
  public:
    // The message number of a path test (a liveness probe) has the path's adjacency index in its
    // upper 16 bits and a counter in its lower 46 bits. If a bit between the two fields is set, the
    // number does not belong to a path test.
    static constexpr unsigned kAdjacencyShift = 48;
    static constexpr unsigned kCountBits = 46;

    explicit PathReplies(std::uint64_t session) : session_(session) {}

    // Records the reply to a path test. Ignores it if `session` differs from the constructor's, as
    // in a reply to an earlier process, or if its number is not a path test's. Any worker may call
    // this.
    void note(std::uint64_t session, std::uint64_t number) noexcept {
        const std::uint64_t count = number & ((std::uint64_t{1} << kAdjacencyShift) - 1);
        if (session == session_ && count >> kCountBits == 0) {
            last_[number >> kAdjacencyShift].store(count, std::memory_order_relaxed);
        }
    }

    // Returns and clears the number of the path's latest reply; nullopt if there is none. Control
    // thread.
    [[nodiscard]] std::optional<std::uint64_t> take(std::uint16_t adjacency) noexcept {
        const std::uint64_t noted = last_[adjacency].exchange(0, std::memory_order_relaxed);
        if (noted == 0) {
            return std::nullopt;
        }
        return std::uint64_t{adjacency} << kAdjacencyShift | noted;
    }

  private:
    std::uint64_t session_;
    // The counter of the latest reply on each path, indexed by adjacency. 0: no reply.
    std::array<std::atomic<std::uint64_t>, std::size_t{1} << (64 - kAdjacencyShift)> last_{};
};

}  // namespace posthaste::dataplane
