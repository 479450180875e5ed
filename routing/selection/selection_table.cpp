// SPDX-License-Identifier: BSD-3-Clause
#include "routing/selection/selection_table.h"

#include <new>

#include "routing/base/check.h"

namespace posthaste::routing {

namespace {

std::size_t cells_for(const ProviderSet& set, bool local_only) noexcept {
    const std::size_t in_ring = set.ring(local_only).count() / ProviderRing::kPoints;
    const bool is_sole = in_ring == 1 && set.numbered(0)->state != AgentState::stopped;
    return is_sole ? 0 : in_ring * RingCell::kPerProvider;
}

// The set may be older than the Fib.
ProviderRoute copy_route(const Provider& provider, const Fib& fib) noexcept {
    const FibEntry* const entry = fib.entry_of_slot(provider.agent_slot);
    if (entry == nullptr || entry->agent != provider.agent) {
        return {};
    }
    const bool agrees = provider.local()
                            ? entry->is_attached()
                            : entry->kind == RouteKind::remote && entry->router == provider.router;
    return {.hop = agrees && provider.state == AgentState::running ? NextHop::of(*entry)
                                                                   : NextHop::not_inlined(),
            .entry = fib.number_of(*entry),
            .agent_slot = provider.agent_slot,
            .fingerprint = fingerprint_of(provider.agent),
            .mark = FlowCache::mark_of(provider.agent)};
}

}  // namespace

std::size_t SelectionTable::bytes_for(const ProviderSet& set, bool local_only) noexcept {
    return cells_for(set, local_only) * sizeof(RingCell) + sizeof(Head) +
           rows_for(set, local_only) * sizeof(ProviderRoute);
}

SelectionTable SelectionTable::write(void* block,
                                     const ProviderSet& set,
                                     bool local_only,
                                     const Fib& fib) {
    CHECK(can_copy(set, local_only));
    const std::span providers(set.numbered(0), rows_for(set, local_only));
    for (const Provider& provider : providers) {
        __builtin_prefetch(fib.entry_of_slot(provider.agent_slot));
    }
    const std::span cells(static_cast<RingCell*>(block), cells_for(set, local_only));
    if (!cells.empty()) {
        fill_cells(set.ring(local_only), cells);
    }
    Head* const head =
        ::new (cells.data() + cells.size()) Head{set.first_draws(local_only), &set, local_only};
    auto* route = reinterpret_cast<ProviderRoute*>(head + 1);
    for (const Provider& provider : providers) {
        ::new (route++) ProviderRoute(copy_route(provider, fib));
    }
    SelectionTable table{};
    table.word_ = reinterpret_cast<std::uintptr_t>(head) << kCountBits |
                  (set.is_shared() ? kShared : 0) | cells.size();
    CHECK(table.head() == head);
    return table;
}

}  // namespace posthaste::routing
