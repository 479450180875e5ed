// SPDX-License-Identifier: BSD-3-Clause
#include "routing/base/malloc_bytes.h"

#include <bit>
#include <cstddef>

// jemalloc's size for a request. Null in programs with another allocator, such as posthastectl.
extern "C" [[gnu::weak]] std::size_t nallocx(std::size_t size, int flags) noexcept;

namespace posthaste::routing {

std::uint64_t malloc_bytes(std::uint64_t bytes) noexcept {
    constexpr std::uint64_t kQuantum = 16;
    constexpr std::uint64_t kFineMax = 128;
    if (bytes <= 8) {
        return bytes == 0 ? 0 : 8;
    }
    if (nallocx != nullptr) {
        return nallocx(bytes, 0);
    }
    // Above the fine size classes, jemalloc has four classes per doubling. This is an upper bound
    // since jemalloc 5.3.1, which rounds large requests only to whole pages.
    const std::uint64_t step = bytes <= kFineMax ? kQuantum : std::bit_ceil(bytes) / 8;
    return (bytes + step - 1) / step * step;
}

}  // namespace posthaste::routing
