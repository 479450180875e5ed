// SPDX-License-Identifier: BSD-3-Clause
// Replaces the C library's mmap() in the router, so that a small mapping that fails is retried with
// the spare address space.
//
// A new-handler is not enough. jemalloc 5.3.0 maps a thread's arena and cache at the thread's first
// allocation, and crashes if that fails (tsd_tcache_data_init). C libraries never call the handler.
#include <sys/mman.h>

#include <cerrno>
#include <cstddef>

#include "controlplane/memory/spare_address_space.h"

namespace posthaste::controlplane {

// jemalloc first asks for much more than it needs, and then for the exact size
// (extent_alloc_retained). A large mapping that fails is therefore no reason to use up the spare.
constexpr std::size_t kRetriedBytesMax = kSpareBytes / 8;

// The label sets the symbol. With 64-bit file offsets, the name `mmap` would define mmap64.
void* mmap_with_retry(
    void* address, std::size_t bytes, int protection, int flags, int fd, off_t offset) noexcept
    __asm__("mmap");

[[gnu::used]] void* mmap_with_retry(
    void* address, std::size_t bytes, int protection, int flags, int fd, off_t offset) noexcept {
    void* const mapped = mmap64(address, bytes, protection, flags, fd, offset);
    const bool is_heap = (flags & (MAP_ANONYMOUS | MAP_HUGETLB)) == MAP_ANONYMOUS;
    if (mapped == MAP_FAILED && errno == ENOMEM && is_heap && bytes <= kRetriedBytesMax &&
        release_spare()) {
        return mmap64(address, bytes, protection, flags, fd, offset);
    }
    return mapped;
}

}  // namespace posthaste::controlplane
