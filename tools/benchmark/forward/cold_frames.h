// SPDX-License-Identifier: BSD-3-Clause
// Frames that arrive in memory, as from a NIC on a CPU without Intel's DDIO. The router's rig and
// l3fwd use the same function.
#pragma once

#include <immintrin.h>
#include <rte_cycles.h>
#include <rte_mbuf.h>

#include <cstdint>

namespace posthaste::tools {

// Evicts the data of the frames from all CPU caches, but not their mbufs, which a driver writes.
// Returns the TSC cycles that this took, which must not be timed.
[[gnu::target("clflushopt")]] inline std::uint64_t flush_frames(rte_mbuf* const* frames,
                                                                std::uint16_t count) noexcept {
    constexpr unsigned kLineBytes = 64;
    _mm_mfence();
    const std::uint64_t began = rte_rdtsc_precise();
    for (std::uint16_t i = 0; i < count; ++i) {
        auto* const data = rte_pktmbuf_mtod(frames[i], char*);
        for (unsigned at = 0; at < frames[i]->data_len; at += kLineBytes) {
            _mm_clflushopt(data + at);
        }
    }
    _mm_mfence();
    const std::uint64_t ended = rte_rdtsc_precise();
    _mm_lfence();
    return ended - began;
}

}  // namespace posthaste::tools
