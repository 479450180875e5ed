// SPDX-License-Identifier: BSD-3-Clause
// Routes: the route lookup of one agent id per frame of a burst, first in the route cache and then
// in rte_hash.
#pragma once

#include <array>
#include <cstdint>

#include "dataplane/burst/lane_mask.h"
#include "routing/lookup/fib_index.h"
#include "routing/lookup/key_hash_aes.h"

namespace posthaste::dataplane {

// One 32-bit word for each frame of a burst, indexed by the frame's position (its lane).
struct alignas(64) Column : std::array<std::uint32_t, kBurstMax> {};

struct Routes {
    // Inputs: each frame's id, its hash, and the route cache bucket for that hash. A search reads
    // whole SIMD vectors, so these must be set for a vector's unused elements too.
    alignas(64) std::array<const routing::AgentId*, kBurstMax> id;
    std::array<std::uint64_t, kBurstMax> hash;
    std::array<const routing::RouteLine*, kBurstMax> line;

    // Results, for the frames in `found`: the NextHop, split into its words (`hop`) and its port or
    // kind (`where`), and the number of the Fib entry.
    std::array<Column, routing::NextHop::kWords> hop;
    Column where;
    Column entry;

    LaneMask found;
    // Ids that are not in their own route cache bucket, but may have overflowed into nearby ones.
    // Those buckets have been prefetched.
    LaneMask away;
    LaneMask unread;  // ids found in rte_hash; their Fib entry is prefetched but not yet read

    [[nodiscard]] routing::NextHop next_hop(std::size_t lane) const noexcept {
        return routing::NextHop::of({hop[0][lane], hop[1][lane], hop[2][lane]}, where[lane]);
    }

    void set(std::size_t lane, const routing::NextHop& to, std::uint32_t number) noexcept {
        for (unsigned word = 0; word < hop.size(); ++word) {
            hop[word][lane] = to.words()[word];
        }
        where[lane] = to.where();
        entry[lane] = number;
    }

    void copy_first_to(LaneMask lanes) noexcept {
        for (Column* const column : {&hop[0], &hop[1], &hop[2], &where, &entry}) {
            column->fill(column->front());
        }
        found = lanes;
    }
};

// Hash keys and table for finding an id's home line: the route cache bucket that is searched first.
// Without a cache, all ids map to one empty bucket.
struct HomeLines {
    static constexpr routing::RouteLine kEmpty{};

    explicit HomeLines(const routing::FibIndex& index) noexcept
        : keys(index.key_hash().key()),
          homes(index.table() != nullptr ? index.table()->homes()
                                         : routing::RouteTable::Homes{&kEmpty, 0}) {}

    routing::AesKeys keys;
    routing::RouteTable::Homes homes;
};

struct FastBurst;

// These two functions look up the ids that the first route cache bucket did not contain.
// ask_for_missing() prefetches what take_missing() reads.
POSTHASTE_AVX2_AES void ask_for_missing(FastBurst& fast, Routes& routes, LaneMask lanes) noexcept;
POSTHASTE_AVX2_AES void take_missing(FastBurst& fast, Routes& routes) noexcept;

}  // namespace posthaste::dataplane
