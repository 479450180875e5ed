// SPDX-License-Identifier: BSD-3-Clause
// SelectionTable: an immutable copy of a small ProviderSet that leads from a conversation to a next
// hop in two cache lines. It is a view of one block: the RingCells, a head, and a ProviderRoute for
// each row of the set. The view fits one word, so it can be published atomically.
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <span>

#include "routing/capability/provider_set.h"
#include "routing/lookup/fib.h"
#include "routing/selection/ring_cells.h"

namespace posthaste::routing {

// Agents with different fingerprints are different.
[[nodiscard]] inline std::uint32_t fingerprint_of(const AgentId& agent) noexcept {
    const auto half = std::bit_cast<std::array<std::uint64_t, 2>>(agent);
    return static_cast<std::uint32_t>(_mm_crc32_u64(0, half[0] + half[1]));
}

struct alignas(32) ProviderRoute {
    // not_inlined() if the provider is not running, or if its route disagrees with the set.
    NextHop hop = NextHop::not_inlined();
    std::uint32_t entry = 0;  // number of its Fib entry; 0: it has none
    std::uint32_t agent_slot = 0;
    std::uint32_t fingerprint = 0;
    std::uint32_t mark = 0;  // FlowCache::mark_of()
};

class SelectionTable {
  public:
    static constexpr std::size_t kAlignment = alignof(RingCell);

    struct alignas(kAlignment) Head {
        FirstDraws draws;
        const ProviderSet* set = nullptr;
        bool local_only = false;
    };

    // Whether a table for selections that prefer this router's own providers has only these. A set
    // without any gets a table of all its providers. The result is `local_only` below.
    [[nodiscard]] static bool is_local_only(const ProviderSet& set, bool prefers_local) noexcept {
        return prefers_local && (set.ring(true).count() != 0 || set.totals().local != 0);
    }

    [[nodiscard]] static bool can_copy(const ProviderSet& set, bool prefers_local) noexcept {
        return set.base_rows() <= RingCell::kRowsMax && !set.differs_from_base() &&
               set.ring(is_local_only(set, prefers_local)).count() != 0;
    }

    [[nodiscard]] static std::uint32_t rows_for(const ProviderSet& set, bool local_only) noexcept {
        return local_only ? set.totals().local : set.totals().count;
    }

    [[nodiscard]] static std::size_t bytes_for(const ProviderSet& set, bool local_only) noexcept;

    // Fills `block`, which has bytes_for() bytes. The table is valid while the set is, and while
    // the Fib entries of its routes are.
    [[nodiscard]] static SelectionTable write(void* block,
                                              const ProviderSet& set,
                                              bool local_only,
                                              const Fib& fib);

    // SelectionTable{} is no table.
    SelectionTable() = default;  // NOLINT(*-member-init): workers keep arrays of them

    explicit operator bool() const noexcept { return word_ != 0; }

    friend bool operator==(SelectionTable, SelectionTable) = default;

    [[nodiscard]] const Head* head() const noexcept {
        return reinterpret_cast<const Head*>(word_ >> kCountBits);
    }

    // Empty: the first route is the only one in the ring.
    [[nodiscard]] std::span<const RingCell> cells() const noexcept {
        const std::size_t count = word_ % kShared;
        return {reinterpret_cast<const RingCell*>(head()) - count, count};
    }

    // As ProviderSet::is_shared().
    [[nodiscard]] bool is_shared() const noexcept { return (word_ & kShared) != 0; }

    // By row of the set.
    [[nodiscard]] const ProviderRoute* routes() const noexcept {
        return reinterpret_cast<const ProviderRoute*>(head() + 1);
    }

  private:
    // Linux gives a process addresses of more than 47 bits only on request.
    static constexpr unsigned kCountBits = 16;
    static constexpr std::uintptr_t kShared = 1U << (kCountBits - 1);

    std::uintptr_t word_;  // the address of the head, and below it kShared and the number of cells
};

}  // namespace posthaste::routing
