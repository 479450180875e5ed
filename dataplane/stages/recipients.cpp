// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/recipients.h"

#include <algorithm>
#include <bit>
#include <bitset>

#include "dataplane/stages/access.h"
#include "dataplane/stages/capability.h"
#include "dataplane/stages/recipient_mark.h"
#include "dataplane/stages/segments.h"
#include "routing/access/access_table.h"

namespace posthaste::dataplane {

using routing::FibEntry;
using routing::Listeners;
using routing::Provider;
using routing::ProviderSet;

namespace {

// Stands for a router that the ForwardingState does not know yet. Frames to it are dropped as
// port_down.
constexpr FibEntry kNowhere = [] {
    FibEntry entry;
    entry.kind = routing::RouteKind::remote;
    return entry;
}();

bool has_router(const ProviderSet* set, std::uint16_t router) noexcept {
    return set != nullptr && std::ranges::binary_search(set->routers(), router);
}

// For a copy of a pub/sub frame that re-enters the pipeline: returns the route to its recipient, or
// null if that recipient is no longer usable or no longer in `set`. `mark` identifies the
// recipient: a local agent's slot index, or a router number with kRouterRecipient set.
const FibEntry* route_of_mark(std::uint32_t mark,
                              const ProviderSet* set,
                              const CapabilityTables& tables,
                              std::uint32_t now_ms) noexcept {
    if ((mark & kRouterRecipient) != 0) {
        const auto router = static_cast<std::uint16_t>(mark);
        return has_router(set, router) && router < tables.forwarding.routers.size() &&
                       !tables.fib.routers().out(router)
                   ? &tables.forwarding.routers[router]
                   : nullptr;
    }
    const Provider* const provider = set == nullptr ? nullptr : set->of_slot(mark);
    return provider != nullptr && provider->local() &&
                   (provider->state == routing::AgentState::running ||
                    provider->is_silent(tables.fib.loads()))
               ? route_of(*provider, tables.fib, now_ms)
               : nullptr;
}

routing::ProviderList local_rows_of(const ProviderSet* set) noexcept {
    return set != nullptr ? set->local() : routing::ProviderList(nullptr, nullptr, 0, 0);
}

}  // namespace

// The index pays off if at least half of the set's tenants refuse the publisher.
bool Recipients::is_narrowed(const ProviderSet* set,
                             const Burst& burst,
                             unsigned lane,
                             const ForwardingState& forwarding) noexcept {
    if (set == nullptr || set->by_tenant() == nullptr || set->local().size() > kCandidatesMax) {
        return false;
    }
    const routing::TenantBits& present = set->by_tenant()->tenants();
    return 2 * present.without(forwarding.access->takers(burst.access[lane].from)).count() >=
           present.count();
}

std::span<const Provider* const> Recipients::accepting(const ProviderSet& set,
                                                       const Burst& burst,
                                                       unsigned lane,
                                                       const ForwardingState& forwarding) noexcept {
    const routing::AccessTable& access = *forwarding.access;
    const routing::TenantIndex from = burst.access[lane].from;
    std::uint64_t refused = 0;
    set.count_other_local(access.takers(from), [&](routing::TenantSlot slot, std::uint64_t count) {
        access.counts().add_refused_to(access.index_of(slot), count, burst.worker);
        refused += count;
    });
    access.counts().add_refused_from(from, refused, burst.worker);
    auto end = rows_->begin();
    set.for_tenants(access.takers(from), [&end](const Provider& row) {
        if (row.local() && row.state == routing::AgentState::running) {
            *end++ = &row;
        }
    });
    const auto is_before = [](const Provider* a, const Provider* b) {
        return is_listed_before(*a, *b);
    };
    if (!std::is_sorted(rows_->begin(), end, is_before)) {
        std::sort(rows_->begin(), end, is_before);
    }
    return {rows_->begin(), end};
}

bool Recipients::add_local(const Burst& burst,
                           unsigned lane,
                           const Listeners& listeners,
                           const CapabilityTables& tables) noexcept {
    const routing::AgentId sender = header_in(burst, lane).source;
    const unsigned most = std::min(tables.forwarding.fan_out_max, ForwardingState::kFanOutMax);
    const bool is_crowded =
        local_rows_of(listeners.providers).size() + local_rows_of(listeners.by_pattern).size() >
        most;
    if (is_crowded) [[unlikely]] {
        of_tenant_.fill(0);
    }
    const auto add = [&](const ProviderSet* set, const Provider& row) {
        if (is_crowded && (of_tenant_[row.tenant % kShares] > most || count_ == kCandidatesMax)) {
            return;
        }
        const FibEntry* const entry = route_of(row, tables.fib, burst.now_ms);
        if (entry == nullptr || row.agent == sender || listeners.repeats(set, row) ||
            (burst.judged.has(lane) && !may_get_copy(burst, lane, *entry, tables.forwarding))) {
            return;
        }
        (*routes_)[count_++] = entry;
        if (is_crowded) [[unlikely]] {
            ++of_tenant_[entry->tenant % kShares];
        }
    };
    bool has_read_all = true;
    for (const ProviderSet* const set : listeners.sets()) {
        const routing::ProviderList rows = local_rows_of(set);
        has_read_all = has_read_all && rows.size() <= kRowsMax;
        // The second set may repeat agents of the first, whose refusals must count once.
        if (burst.judged.has(lane) && is_narrowed(set, burst, lane, tables.forwarding) &&
            (set == listeners.providers || listeners.providers == nullptr)) [[unlikely]] {
            for (const Provider* const row : accepting(*set, burst, lane, tables.forwarding)) {
                add(set, *row);
            }
            continue;
        }
        for (const Provider& row : rows.part(0, kRowsMax)) {
            add(set, row);
        }
    }
    if (count_ > most) [[unlikely]] {
        share_out(most);
        return false;
    }
    return has_read_all;
}

// Reduces the candidate subscribers to at most `places`, by max-min fairness among tenants. Keeps
// the first candidates of each tenant, so that the same subscribers get all frames.
void Recipients::share_out(unsigned places) noexcept {
    const auto taken_with = [this](unsigned each) {
        unsigned sum = 0;
        for (const unsigned wanted : of_tenant_) {
            sum += std::min(wanted, each);
        }
        return sum;
    };
    unsigned share = 0;
    for (unsigned step = std::bit_floor(places); step > 0; step /= 2) {
        share += taken_with(share + step) <= places ? step : 0;
    }
    unsigned spare = places - taken_with(share);
    of_tenant_.fill(0);
    const std::span candidates = std::span(*routes_).first(count_);
    count_ = 0;
    for (const FibEntry* const entry : candidates) {
        const unsigned before = of_tenant_[entry->tenant % kShares]++;
        if (before < share || (before == share && spare > 0)) {
            spare -= before == share ? 1 : 0;
            (*routes_)[count_++] = entry;
        }
    }
}

void Recipients::add_silent(const Burst& burst,
                            unsigned lane,
                            const Listeners& listeners,
                            const CapabilityTables& tables) noexcept {
    const ForwardingState& forwarding = tables.forwarding;
    for (const ProviderSet* const set : listeners.sets()) {
        if (set == nullptr) {
            continue;
        }
        for (const Provider& row : set->not_running(true)) {
            const FibEntry* const entry = row.is_silent(tables.fib.loads())
                                              ? route_of(row, tables.fib, burst.now_ms)
                                              : nullptr;
            if (entry != nullptr && count_ < forwarding.fan_out_max &&
                row.agent != header_in(burst, lane).source && !listeners.repeats(set, row) &&
                (!burst.judged.has(lane) || may_get_copy(burst, lane, *entry, forwarding))) {
                (*routes_)[count_++] = entry;
            }
        }
    }
}

void Recipients::add_routers(const Listeners& listeners, const CapabilityTables& tables) noexcept {
    const ForwardingState& forwarding = tables.forwarding;
    std::bitset<routing::RouterMask::kRoutersMax> added;
    const auto add = [&](std::uint16_t router) {
        if (!tables.fib.routers().out(router) && !added[router]) {
            added[router] = true;
            (*routes_)[count_++] =
                router < forwarding.routers.size() ? &forwarding.routers[router] : &kNowhere;
        }
    };
    for (const ProviderSet* const set : listeners.sets()) {
        if (set == nullptr) {
            continue;
        }
        std::ranges::for_each(set->routers(), add);
        for (const Provider& row : set->not_running(false)) {
            if (row.is_silent(tables.fib.loads())) {
                add(row.router);
            }
        }
    }
}

Recipients::Found Recipients::find(const Burst& burst,
                                   unsigned lane,
                                   const CapabilityTables& tables) noexcept {
    const Listeners listeners = tables.sets.listeners(capability_of(burst, lane).provider_set());
    const std::uint32_t mark =
        burst.origin == Origin::resubmitted ? marked_recipient(*burst.frame[lane]) : kNoRecipient;
    if (mark != kNoRecipient) [[unlikely]] {
        for (const ProviderSet* const set : listeners.sets()) {
            routes_->front() = route_of_mark(mark, set, tables, burst.now_ms);
            if (routes_->front() != nullptr) {
                return {std::span(*routes_).first(1)};
            }
        }
        return {};
    }
    count_ = 0;
    const bool has_all = add_local(burst, lane, listeners, tables);
    add_silent(burst, lane, listeners, tables);
    if (tables.forwarding.ports[burst.ingress].role != Role::fabric) {
        add_routers(listeners, tables);
    }
    return {std::span(*routes_).first(count_), !has_all || listeners.lacks_patterns};
}

}  // namespace posthaste::dataplane
