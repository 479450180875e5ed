// SPDX-License-Identifier: BSD-3-Clause
// ProviderRing: consistent hashing with factors. Each provider has kPoints points on a ring of 2^32
// positions, and a key has one position.
//
// The way from the key to the points behind it is multiplied by 1, 4, 16 or 64, which a hash of
// both selects. The provider of the point with the least product wins; if two are equal, the lower
// id wins. So the distance between a provider and a key depends on these two alone. A new provider
// takes over keys only for itself, and a provider that leaves gives up only its own. The winner
// among all providers also wins in every subset that contains it. Routers must agree on the
// functions that compute positions and distances: they are a contract.
//
// Without factors, the next point would win, and a provider with large gaps before its points would
// get much more than others. With them, three points are compared on average. They lie side by side
// in memory, and shares differ from the mean by 0.13 instead of 0.36 (standard deviation).
//
// A point takes 4 bytes. The upper b bits of its position select a bucket; there are at least as
// many buckets as providers. The point's word holds the other bits of the position, and below them
// b bits for the number of its provider. The words lie in ascending order, and a table has the
// start of each bucket. Both arrays continue cyclically, so a vector lookup need not wrap around.
// This class is a view: its owner has the memory.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "routing/base/agent_id.h"
#include "routing/base/mix.h"
#include "routing/base/prefetch.h"

namespace posthaste::routing {

struct RingPoint {
    static constexpr std::uint32_t kEnd = 0xffffffff;  // as a provider: none

    std::uint32_t position = 0;
    std::uint32_t provider = 0;  // row in the ProviderRun
};

// A key on the ring.
struct RingKey {
    explicit RingKey(std::uint64_t key) noexcept
        : position(static_cast<std::uint32_t>(key)),
          salt(static_cast<std::uint32_t>(key >> 32) | 1) {}

    // From the key to a point, with its factor.
    [[nodiscard]] std::uint64_t distance(std::uint32_t point) const noexcept {
        return std::uint64_t{point - position} << 2 * (point * salt >> 30);
    }

    std::uint32_t position;
    std::uint32_t salt;
};

class ProviderRing {
  public:
    static constexpr std::size_t kPoints = 8;
    static constexpr std::uint32_t kWalk = 128;  // points that a choice compares at most
    // A vector lookup reads so many points from the start of a bucket, and so many further starts.
    static constexpr std::uint32_t kWindow = 16;
    static constexpr std::uint32_t kBucketsAhead = 4;

    // Fills a ring. Points must come in ascending order.
    class Writer {
      public:
        // `words`: words_for() of them, for at least one point.
        Writer(std::uint32_t* words, std::uint32_t bits) noexcept;

        void put(const RingPoint& point) noexcept {
            points_[count_++] = point.position << bits_ | point.provider;
            starts_[(point.position >> (32 - bits_)) + 1] = count_;
        }

        [[nodiscard]] ProviderRing finish() const noexcept;

      private:
        std::uint32_t* starts_;
        std::uint32_t* points_;
        std::uint32_t bits_;
        std::uint32_t count_ = 0;
    };

    // Goes once around the ring, from the first point at or after a position.
    class Walk {
      public:
        static constexpr std::uint64_t kOver = ~std::uint64_t{0};

        // The ring may be empty.
        Walk(const ProviderRing& ring, std::uint32_t from) noexcept;

        // From the position to the present point. kOver: there are no more points.
        [[nodiscard]] std::uint64_t way() const noexcept { return way_; }

        [[nodiscard]] RingPoint point() const noexcept { return ring_.point(bucket_, at_); }

        void next() noexcept {
            ++at_;
            --left_;
            settle();
        }

      private:
        void settle() noexcept {
            if (left_ == 0) {
                way_ = kOver;
                return;
            }
            if (at_ == ring_.count_) [[unlikely]] {
                at_ = 0;
                bucket_ = 0;
            }
            bucket_ += ring_.starts_[bucket_ + 1] <= at_ ? 1 : 0;
            if (ring_.starts_[bucket_ + 1] <= at_) [[unlikely]] {
                bucket_ = ring_.bucket_of_point(at_, bucket_);
            }
            way_ = point().position - from_;
        }

        const ProviderRing& ring_;
        std::uint32_t from_;
        std::uint32_t left_;
        std::uint32_t bucket_ = 0;
        std::uint32_t at_ = 0;
        std::uint64_t way_ = kOver;
    };

    [[nodiscard]] static std::array<std::uint32_t, kPoints> positions(
        const AgentId& agent) noexcept;

    // For providers with numbers below `rows`. With at least 3 bits, kBucketsAhead buckets cover at
    // most half of the ring.
    [[nodiscard]] static std::uint32_t bits_for(std::uint32_t rows) noexcept {
        return static_cast<std::uint32_t>(std::bit_width(std::max(rows, 8U) - 1));
    }

    [[nodiscard]] static std::size_t words_for(std::size_t points, std::uint32_t bits) noexcept {
        return points == 0 ? 0 : starts_for(bits) + points + kWindow;
    }

    ProviderRing() = default;

    // Number of points.
    [[nodiscard]] std::uint32_t count() const noexcept { return count_; }

    [[nodiscard]] std::uint32_t bits() const noexcept { return bits_; }

    // Calls visit(RingPoint) for all points, in ascending order. It allocates: a loop for each
    // bucket would be mispredicted every few points.
    template <typename Visit>
    void for_each(const Visit& visit) const {
        const ProviderRing ring = *this;  // stays in registers, whatever `visit` writes
        std::vector<std::uint32_t> begun(ring.count_ + 1);  // the bucket that a point begins, or 0
        for (std::uint32_t bucket = 0; ring.count_ != 0 && bucket < 1U << ring.bits_; ++bucket) {
            begun[ring.starts_[bucket]] = bucket;
        }
        for (std::uint32_t bucket = 0, at = 0; at < ring.count_; ++at) {
            bucket = std::max(bucket, begun[at]);
            visit(ring.point(bucket, at));
        }
    }

    // --- for a ring that is not empty ---
    [[nodiscard]] std::uint32_t bucket_of(std::uint32_t position) const noexcept {
        return position >> (32 - bits_);
    }

    // The start of the key's bucket in words(). kBucketsAhead more follow it.
    [[nodiscard]] const std::uint32_t* starts_at(std::uint64_t key) const noexcept {
        return starts_ + bucket_of(static_cast<std::uint32_t>(key));
    }

    [[nodiscard]] const std::uint32_t* words() const noexcept {
        return starts_ + starts_for(bits_);
    }

    // The nearest of the providers whose row may_win(). It has no branch for each point, so it
    // suits a ring in which most cannot win. RingPoint::kEnd: none is found in `buckets_max`
    // buckets, or there is a tie.
    template <typename MayWin>
    [[nodiscard]] std::uint32_t sweep(const RingKey& key,
                                      std::uint32_t buckets_max,
                                      const MayWin& may_win) const noexcept {
        constexpr std::uint64_t kFar = std::uint64_t{1} << 63;
        const std::uint32_t buckets = 1U << bits_;
        std::uint64_t least = kFar;
        std::uint64_t second = kFar;
        std::uint32_t winner = RingPoint::kEnd;
        std::uint32_t bucket = bucket_of(key.position);
        for (std::uint32_t swept = 1; swept <= buckets_max; ++swept) {
            for (std::uint32_t at = starts_[bucket]; at < starts_[bucket + 1]; ++at) {
                const RingPoint next = point(bucket, at);
                const std::uint64_t distance =
                    key.distance(next.position) | std::uint64_t{!may_win(next.provider)} << 63;
                winner = distance < least ? next.provider : winner;
                second = std::min(second, std::max(least, distance));
                least = std::min(least, distance);
            }
            bucket = (bucket + 1) & (buckets - 1);
            if (swept == buckets || (bucket << (32 - bits_)) - key.position > least) {
                return least == second ? RingPoint::kEnd : winner;
            }
        }
        return RingPoint::kEnd;
    }

    // The two steps that prefetch what a lookup usually reads. The second reads what the first has
    // fetched.
    void prefetch_bucket(std::uint64_t key) const noexcept {
        prefetch_line(starts_at(key));
        prefetch_line(starts_at(key) + kBucketsAhead);
    }

    void prefetch_points(std::uint64_t key) const noexcept {
        const std::uint32_t* const first = words() + *starts_at(key);
        prefetch_line(first);
        prefetch_line(first + kWindow - 1);
    }

    // Needs no bucket: it takes the points to be evenly spread, as they nearly are in a small ring.
    void prefetch_likely_points(std::uint64_t key) const noexcept {
        const std::uint32_t at = scaled(RingKey(key).position, count_);
        prefetch_line(words() + at - std::min(at, kWindow));
        prefetch_line(words() + at);
        prefetch_line(words() + at + kWindow);
    }

  private:
    [[nodiscard]] static std::size_t starts_for(std::uint32_t bits) noexcept {
        return (std::size_t{1} << bits) + kBucketsAhead;
    }

    [[nodiscard]] RingPoint point(std::uint32_t bucket, std::uint32_t at) const noexcept {
        const std::uint32_t word = words()[at];
        return {.position = bucket << (32 - bits_) | word >> bits_,
                .provider = word & ((1U << bits_) - 1)};
    }

    // The point lies after bucket `after`.
    [[nodiscard]] std::uint32_t bucket_of_point(std::uint32_t at,
                                                std::uint32_t after) const noexcept;

    const std::uint32_t* starts_ = nullptr;
    std::uint32_t bits_ = 0;
    std::uint32_t count_ = 0;
};

}  // namespace posthaste::routing
