// SPDX-License-Identifier: BSD-3-Clause
// LinearBuckets: the buckets of a hash table that grows by one bucket at a time (Litwin 1980), so
// that no insertion takes long. Owned by one thread.
#pragma once

#include <cstdint>
#include <utility>

#include "routing/base/chunked.h"

namespace posthaste::routing {

template <typename Bucket>
class LinearBuckets {
  public:
    explicit LinearBuckets(const Bucket& empty = {}) : empty_(empty) { buckets_.push_back(empty_); }

    [[nodiscard]] std::uint32_t number_of(std::uint64_t hash) const noexcept {
        const auto wide = static_cast<std::uint32_t>(hash) & (2 * round_ - 1);
        return wide < size() ? wide : wide - round_;
    }

    [[nodiscard]] Bucket& of(std::uint64_t hash) noexcept { return buckets_[number_of(hash)]; }

    [[nodiscard]] const Bucket& of(std::uint64_t hash) const noexcept {
        return buckets_[number_of(hash)];
    }

    [[nodiscard]] const Bucket& operator[](std::uint32_t number) const noexcept {
        return buckets_[number];
    }

    // Adds a bucket and empties the one that it is split from. The caller must insert the elements
    // of the result again.
    [[nodiscard]] Bucket split() {
        Bucket taken = std::exchange(buckets_[size() - round_], empty_);
        buckets_.push_back(empty_);
        round_ *= size() == 2 * round_ ? 2 : 1;
        return taken;
    }

    [[nodiscard]] std::uint32_t size() const noexcept { return buckets_.size(); }

    // The highest power of two up to size(). Bucket n + round() was split from bucket n.
    [[nodiscard]] std::uint32_t round() const noexcept { return round_; }

    [[nodiscard]] std::size_t bytes() const noexcept { return buckets_.bytes(); }

  private:
    Bucket empty_;
    Chunked<Bucket> buckets_;
    std::uint32_t round_ = 1;
};

}  // namespace posthaste::routing
