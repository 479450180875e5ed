// SPDX-License-Identifier: BSD-3-Clause
// Keyspace: all records that one router wrote, in the order of their versions.
//
// The content depends only on (router, generation, version), except that withdrawn records with a
// version up to the floor may be missing. A router can have several keyspaces here: the live one,
// one from before its restart, and one that is being read.
#pragma once

#include <array>
#include <cstdint>
#include <vector>

#include "gossip/claims/claim_table.h"
#include "gossip/claims/identity.h"

namespace posthaste::gossip::claims {

using KeyspaceNumber = std::uint16_t;
inline constexpr KeyspaceNumber kNoKeyspace = 0xffff;

enum class KeyspaceRole : std::uint8_t {
    unused,
    staged,   // being read; not visible yet
    live,     // the router's present claims
    stale,    // from before its restart; valid for agents that the live one does not have
    retired,  // to be freed, in slices
};

inline constexpr std::size_t kFingerprintBuckets = 256;
using FingerprintBuckets = std::array<std::uint64_t, kFingerprintBuckets>;

struct Keyspace {
    KeyspaceRole role = KeyspaceRole::unused;
    bool ended = false;      // has the end_of_rib record
    bool silent = false;     // retired, and was never visible
    bool collected = false;  // work() is raising its floor
    std::uint16_t origin = 0;
    Position at;
    // While a long delta is incomplete: the version of its last applied record; otherwise 0. The
    // contents are then newer than `at`, so no other router may read them.
    std::uint64_t applied_to = 0;
    std::uint64_t fingerprint_at = 0;  // while `applied_to` is set: the fingerprint at `at`
    std::uint64_t floor = 0;
    std::uint64_t stale_until_ms = 0;
    std::uint32_t head = kNoSlot;
    std::uint32_t tail = kNoSlot;
    std::uint32_t gone_head = kNoSlot;  // list of withdrawn records, by version
    std::uint32_t gone_tail = kNoSlot;
    std::uint32_t gone = 0;
    std::uint32_t claims = 0;
    std::uint32_t sets = 0;
    std::uint32_t records = 0;  // including withdrawn ones
    std::uint64_t fingerprint = 0;
    FingerprintBuckets buckets{};
    std::vector<std::uint32_t> readers;
};

}  // namespace posthaste::gossip::claims
