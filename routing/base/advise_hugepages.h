// SPDX-License-Identifier: BSD-3-Clause
// Asks for transparent hugepages, for tables outside DPDK's memory that lcores read at random. With
// small pages, nearly each read misses the TLB. The kernel may refuse, which changes only the
// speed.
#pragma once

#include <sys/mman.h>

#include <cstddef>
#include <memory>

namespace posthaste::routing {

// Concerns the whole hugepages that lie in this memory.
inline void advise_hugepages(void* memory, std::size_t bytes) noexcept {
    constexpr std::size_t kHugepage = std::size_t{2} << 20;
    if (std::align(kHugepage, kHugepage, memory, bytes) != nullptr) {
        madvise(memory, bytes / kHugepage * kHugepage, MADV_HUGEPAGE);
    }
}

}  // namespace posthaste::routing
