// SPDX-License-Identifier: BSD-3-Clause
// What tests of the Resolver give it.
#pragma once

#include <array>
#include <cstdint>
#include <memory>

#include "routing/lookup/cache_admission.h"
#include "routing/lookup/resolver.h"
#include "tests/support/hash_key.h"
#include "tests/support/numbered_id.h"

namespace posthaste::support {

// An entry that only its id and version tell apart.
[[nodiscard]] inline routing::FibEntry entry_of(std::uint32_t number, std::uint32_t version = 1) {
    routing::FibEntry entry;
    entry.agent = numbered_id(number);
    entry.version = version;
    return entry;
}

// A kind of route table, as FibOptions has it.
struct TableKind {
    const char* name;
    bool table;
    std::uint32_t cache_lines;
};

inline constexpr TableKind kTableKinds[] = {
    {"full", true, 0}, {"partial", false, 100}, {"one line", false, 1}, {"none", false, 0}};

// A Fib, a resolver as its only reader, and the admission to its table. Needs EAL.
struct ResolvedFib {
    explicit ResolvedFib(const TableKind& kind, std::uint32_t capacity = 1'000)
        : fib(routing::Fib::create({.capacity = capacity,
                                    .key = hash_key(1),
                                    .table = kind.table,
                                    .cache_lines = kind.cache_lines},
                                   qsbr)
                  .value()) {
        qsbr.online(0);
    }

    ~ResolvedFib() { qsbr.offline(0); }

    ResolvedFib(const ResolvedFib&) = delete;
    ResolvedFib& operator=(const ResolvedFib&) = delete;

    // A quiescent state of the reader, and a cycle of the control thread with the reader's misses.
    void turn(std::uint64_t now_ms) {
        qsbr.quiescent(0);
        fib->reclaim();
        admission.turn(now_ms);
        for (const routing::AgentId& id : resolver.take_misses()) {
            admission.missed(std::array{&id}, now_ms);
        }
    }

    routing::QsbrDomain qsbr{1};
    std::unique_ptr<routing::Fib> fib;
    routing::Resolver resolver{*fib};
    routing::CacheAdmission admission{*fib};
};

}  // namespace posthaste::support
