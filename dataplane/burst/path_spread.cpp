// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/burst/path_spread.h"

namespace posthaste::dataplane {

PathGenerations::PathGenerations(std::uint32_t generation) {
    for (std::atomic<std::uint32_t>& bucket : buckets_) {
        bucket.store(generation << 1, std::memory_order_relaxed);
    }
}

std::uint16_t PathGenerations::choose(std::span<const SpreadPath> paths,
                                      std::uint64_t hash) noexcept {
    const std::uint16_t wanted = best_path(paths, hash);
    const auto allowed_in = [paths, hash](std::uint32_t bucket) {
        // Exclude the paths whose generation is later than the bucket's. The paths of the oldest
        // generation are never excluded, since no path might remain otherwise.
        std::size_t count = paths.size();
        while (paths[count - 1].generation > bucket >> 1 &&
               paths[count - 1].generation > paths.front().generation) {
            --count;
        }
        return best_path(paths.first(count), hash);
    };
    std::atomic<std::uint32_t>& bucket = buckets_[hash % kBuckets];
    const std::uint32_t seen = bucket.load(std::memory_order_relaxed);
    if (seen >> 1 >= paths.back().generation) {
        return wanted;
    }
    const std::uint16_t allowed = allowed_in(seen);
    if (allowed == wanted || (seen & kHeldBack) != 0) {
        return allowed;
    }
    // The control thread may have raised the bucket's generation since `seen` was loaded, so use
    // the value that fetch_or() returns.
    return allowed_in(bucket.fetch_or(kHeldBack, std::memory_order_relaxed));
}

std::size_t PathGenerations::advance(std::uint32_t generation) noexcept {
    std::size_t behind = 0;
    for (std::atomic<std::uint32_t>& bucket : buckets_) {
        std::uint32_t seen = bucket.load(std::memory_order_relaxed);
        if (seen >> 1 == generation) {
            continue;
        }
        if ((seen & kHeldBack) != 0) {
            bucket.store(seen & ~kHeldBack, std::memory_order_relaxed);
            ++behind;
        } else if (!bucket.compare_exchange_strong(
                       seen, generation << 1, std::memory_order_relaxed)) {
            ++behind;
        }
    }
    return behind;
}

}  // namespace posthaste::dataplane
