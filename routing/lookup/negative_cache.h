// SPDX-License-Identifier: BSD-3-Clause
// NegativeCache: agents and capabilities that an lcore found in no table a short time ago.
//
// It keeps other routers from being asked about the same id again and again. It is read only after
// a lookup found nothing, so a new route needs no invalidation. Owned by one lcore. An id has one
// place, by a hash without a key: a collision only repeats a question.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <vector>

#include "routing/base/agent_id.h"
#include "routing/base/mix.h"

namespace posthaste::routing {

class NegativeCache {
  public:
    static constexpr std::size_t kEntries = 4'096;  // by default
    static constexpr std::size_t kEntryBytes = 24;
    // After this time the agent may have registered at another router, so others are asked again.
    static constexpr std::uint32_t kTtlMaxMs = 1'000;

    enum class Known : std::uint8_t {
        nothing,
        asked,    // other routers are being asked, or were a short time ago
        nowhere,  // no router has it
    };

    explicit NegativeCache(std::uint32_t ttl_ms, std::size_t entries = kEntries)
        : entries_(entries) {
        set_ttl(ttl_ms);
    }

    // Any thread.
    [[nodiscard]] std::size_t capacity() const noexcept { return entries_.size(); }

    // Any thread. 0: nothing is kept.
    void set_ttl(std::uint32_t ttl_ms) noexcept {
        ttl_ms_.store(std::min(ttl_ms, kTtlMaxMs), std::memory_order_relaxed);
    }

    [[nodiscard]] Known find(const AgentId& id, std::uint32_t now_ms) const noexcept {
        const Entry& entry = entries_[place_of(id)];
        const bool lives = now_ms - entry.at_ms < ttl_ms_.load(std::memory_order_relaxed);
        return lives && entry.id == id ? entry.known : Known::nothing;
    }

    void insert(const AgentId& id, Known known, std::uint32_t now_ms) noexcept {
        entries_[place_of(id)] = {id, now_ms, known};
    }

  private:
    struct Entry {
        AgentId id;
        std::uint32_t at_ms = 0;
        Known known = Known::nothing;
    };

    static_assert(sizeof(Entry) == kEntryBytes);

    [[nodiscard]] std::size_t place_of(const AgentId& id) const noexcept {
        std::uint64_t half[2];
        std::memcpy(half, id.bytes.data(), sizeof half);
        return (mix(half[0] ^ mix(half[1])) >> 32) * entries_.size() >> 32;
    }

    std::atomic<std::uint32_t> ttl_ms_{0};
    std::vector<Entry> entries_;
};

}  // namespace posthaste::routing
