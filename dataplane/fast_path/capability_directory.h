// SPDX-License-Identifier: BSD-3-Clause
// CapabilityDirectory: a worker's compact cache from capability id to provider set number. It saves
// the TLB miss of a lookup in the route table, where capabilities are scattered among the agents.
//
// The cache is indexed by the keyed hash of the id. An entry is valid while
// Fib::version_of_capability() is unchanged.
#pragma once

#include <array>
#include <cstdint>

#include "routing/base/agent_id.h"
#include "routing/base/simd.h"

namespace posthaste::dataplane {

class CapabilityDirectory {
  public:
    // Writes the provider set number to `set`. False: not cached, or cached for another version.
    [[nodiscard, gnu::always_inline]] POSTHASTE_AVX2 inline bool find(
        const routing::AgentId& capability,
        std::uint64_t hash,
        std::uint32_t version,
        std::uint32_t& set) const noexcept {
        const Line& line = lines_[hash % kLines];
        const __m256i wanted = _mm256_broadcastsi128_si256(routing::load_128(&capability));
        const auto halves = static_cast<unsigned>(
            _mm256_movemask_pd(__m256d(_mm256_cmpeq_epi64(routing::load_256(&line.id), wanted))));
        const std::size_t slot = halves >> 3;
        set = line.set[slot];
        // `halves` has one bit per matching 64-bit half of the two cached ids. The shift tests for
        // 3 or 12: a full match of one id. An empty slot would match the nil id, but its `set` is
        // 0.
        return (0x1008U >> halves & 1) != 0 && line.version[slot] == version && set != 0;
    }

    // Caches `set`. A new capability evicts the older of the two entries in its bucket. The caller
    // must read `version` before the route lookup that returned `set`.
    void store(const routing::AgentId& capability,
               std::uint64_t hash,
               std::uint32_t version,
               std::uint32_t set) noexcept {
        Line& line = lines_[hash % kLines];
        if (line.id[0] != capability) {
            line.id[1] = line.id[0];
            line.version[1] = line.version[0];
            line.set[1] = line.set[0];
        }
        line.id[0] = capability;
        line.version[0] = version;
        line.set[0] = set;
    }

  private:
    static constexpr std::size_t kLines = 4'096;

    struct alignas(64) Line {
        std::array<routing::AgentId, 2> id;
        std::array<std::uint32_t, 2> version;
        std::array<std::uint32_t, 2> set;
    };

    std::array<Line, kLines> lines_{};
};

}  // namespace posthaste::dataplane
