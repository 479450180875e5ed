// SPDX-License-Identifier: BSD-3-Clause
// Spreads conversations over the paths to another router, and keeps the frames of each in order.
//
// A conversation takes the path with the highest score for its hash (rendezvous hashing, RFC 2992,
// "highest random weight"). A path that fails therefore moves only its own conversations.
//
// A path that comes into use must not take a conversation in mid-flow, since later frames could
// overtake earlier ones. Each path therefore has a generation number, which is higher for newer
// paths. Conversations are hashed into kBuckets buckets, each with a generation number too, and use
// no path of a later generation than their bucket's. The control thread raises a bucket's
// generation once all of its conversations that would change paths have been idle for a while.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <span>

#include "routing/base/mix.h"
#include "routing/frame/message.h"

namespace posthaste::dataplane {

// One of the paths to another router over which conversations are spread.
struct SpreadPath {
    SpreadPath(std::uint16_t to, std::uint32_t since) noexcept
        : weight(routing::mix(routing::kMixStep * (to + 1U)) | 1),
          generation(since),
          adjacency(to) {}

    std::uint64_t weight;  // a conversation's score is its hash times this weight
    // The value of the generation counter when the path came into use; higher for newer paths.
    std::uint32_t generation;
    std::uint16_t adjacency;
};

// Hashes the sender and the conversation id. The destination is excluded, since a conversation is
// addressed first to a capability and then to its provider.
[[nodiscard]] inline std::uint64_t conversation_hash(const routing::WireHeader& header) noexcept {
    std::uint64_t source[2];
    std::uint64_t conversation;
    std::memcpy(source, header.source.bytes.data(), sizeof source);
    std::memcpy(&conversation, &header.conversation, sizeof conversation);
    return routing::mix(conversation + (source[0] ^ source[1]) * routing::kMixStep);
}

// Returns the adjacency index of the path that has the highest rendezvous hashing score for a
// conversation's `hash`. `paths` must not be empty.
[[nodiscard]] inline std::uint16_t best_path(std::span<const SpreadPath> paths,
                                             std::uint64_t hash) noexcept {
    // The low 16 bits of the score carry the adjacency, so that no branch depends on the hash.
    std::uint64_t best = 0;
    for (const SpreadPath& path : paths) {
        const std::uint64_t score = (hash * path.weight & ~std::uint64_t{0xffff}) | path.adjacency;
        best = score > best ? score : best;
    }
    return static_cast<std::uint16_t>(best);
}

// Keeps active conversations off new paths. Conversations are hashed into buckets, and this class
// holds the latest SpreadPath::generation that each bucket may use. All workers and the control
// thread share one object.
class PathGenerations {
  public:
    static constexpr std::size_t kBuckets = 65'536;

    explicit PathGenerations(std::uint32_t generation);

    // For workers: returns best_path() among the paths whose generation is permitted for the
    // conversation with this `hash`. `paths` must be sorted by generation, oldest first.
    [[nodiscard]] std::uint16_t choose(std::span<const SpreadPath> paths,
                                       std::uint64_t hash) noexcept;

    // For the control thread: lets every bucket of conversations use the paths up to `generation`.
    // Skips a bucket if choose() has kept one of its conversations off a new path since the last
    // call, because that conversation is still active. Returns the number of skipped buckets.
    std::size_t advance(std::uint32_t generation) noexcept;

  private:
    // Bit 0 of a bucket: a conversation was kept off a new path since the last advance(). The other
    // bits hold the bucket's generation.
    static constexpr std::uint32_t kHeldBack = 1;

    std::array<std::atomic<std::uint32_t>, kBuckets> buckets_{};
};

}  // namespace posthaste::dataplane
