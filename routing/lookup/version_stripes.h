// SPDX-License-Identifier: BSD-3-Clause
// VersionStripes: version counters that invalidate the entries of flow caches.
//
// The top bits of an id's hash select its counter ("stripe"). The control thread changes the route
// first and increments the counter afterwards. A cache reads the counter before it looks the route
// up, and uses the copy only while the counter is the same. So once bump() has returned, no copy of
// the old route is used, and a copy made under the new version is of the new route. If the counter
// were incremented first, a reader could store the old route under the new version. An invalidation
// is one store, for any number of lcores and cached ids.
#pragma once

#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <span>

#include "routing/base/check.h"
#include "routing/base/prefetch.h"

namespace posthaste::routing {

class VersionStripes {
  public:
    // `versions` must be all zero, and their number a power of two, 2 .. 2^30. The caller owns the
    // memory.
    explicit VersionStripes(std::span<std::atomic<std::uint32_t>> versions)
        : shift_(64U - static_cast<unsigned>(std::countr_zero(versions.size()))),
          versions_(versions.data()) {
        CHECK(std::has_single_bit(versions.size()) && versions.size() >= 2);
    }

    // Control thread. Call it after the new route is visible and before the old entry is retired.
    void bump(std::uint64_t hash) noexcept {
        std::atomic<std::uint32_t>& version = versions_[hash >> shift_];
        version.store(version.load(std::memory_order_relaxed) + 1, std::memory_order_release);
    }

    // Any thread. Call it before the route is looked up.
    [[nodiscard]] std::uint32_t read(std::uint64_t hash) const noexcept {
        return versions_[hash >> shift_].load(std::memory_order_acquire);
    }

    [[nodiscard]] std::uint32_t count() const noexcept { return 1U << (64U - shift_); }

    void prefetch(std::uint64_t hash) const noexcept { prefetch_line(&versions_[hash >> shift_]); }

  private:
    unsigned shift_;
    std::atomic<std::uint32_t>* versions_;
};

}  // namespace posthaste::routing
