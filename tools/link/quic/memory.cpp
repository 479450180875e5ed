// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/quic/memory.h"

#include <malloc.h>

#include <cstdlib>

namespace posthaste::link {

namespace {

std::size_t quic_bytes = 0;

bool fits(std::size_t bytes) {
    return bytes <= kQuicBytesMax - std::min(quic_bytes, kQuicBytesMax);
}

void* count(void* piece) {
    quic_bytes += ::malloc_usable_size(piece);
    return piece;
}

void* allocate(std::size_t bytes, void*) {
    return fits(bytes) ? count(std::malloc(bytes)) : nullptr;
}

void* allocate_zeros(std::size_t elements, std::size_t bytes, void*) {
    return fits(elements * bytes) ? count(std::calloc(elements, bytes)) : nullptr;
}

void release(void* piece, void*) {
    quic_bytes -= ::malloc_usable_size(piece);
    std::free(piece);
}

void* reallocate(void* piece, std::size_t bytes, void*) {
    const std::size_t before = ::malloc_usable_size(piece);
    void* const moved =
        fits(bytes) ? std::realloc(piece, std::max<std::size_t>(bytes, 1)) : nullptr;
    quic_bytes -= moved != nullptr ? before : 0;
    return count(moved);
}

}  // namespace

const ngtcp2_mem* quic_memory() {
    static constexpr ngtcp2_mem kMemory{
        .malloc = allocate, .free = release, .calloc = allocate_zeros, .realloc = reallocate};
    return &kMemory;
}

}  // namespace posthaste::link
