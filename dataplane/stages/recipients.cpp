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
#include "routing/capability/tenant_parts.h"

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

// Null: no rule applies to the publication.
const routing::TenantFilter* filter_of(const Burst& burst,
                                       unsigned lane,
                                       const ForwardingState& forwarding) noexcept {
    return burst.judged.has(lane) ? &forwarding.access->filter_for(burst.access[lane].from)
                                  : nullptr;
}

// Calls visit(ProviderSet) for the set, or for those of its parts that accept the publisher.
void for_accepting(const ProviderSet& set, const routing::TenantFilter* filter, const auto& visit) {
    const auto accepting =
        filter == nullptr ? routing::AcceptingProviders{&set} : narrow(set, *filter);
    if (accepting.filter != nullptr) {
        set.parts().for_accepting(*filter,
                                  [&](const routing::TenantPart& part) { visit(*part.set); });
    } else if (accepting.set != nullptr) {
        visit(*accepting.set);
    }
}

// Counts a refusal for each running local subscriber of a tenant that refuses the publisher.
void count_refusals(const Burst& burst,
                    unsigned lane,
                    const Listeners& listeners,
                    const routing::AccessTable& access) noexcept {
    // An agent in several sets counts once, unless its tenant has more subscribers than this.
    constexpr std::size_t kComparedMax = 256;
    const routing::TenantIndex from = burst.access[lane].from;
    const routing::TenantFilter& filter = access.filter_for(from);
    std::uint64_t refused = 0;
    for (const ProviderSet* const set : listeners.sets()) {
        if (set == nullptr) {
            continue;
        }
        const bool may_repeat = set != listeners.first();
        const auto repeats = [&](const Provider& row) { return listeners.repeats(set, row); };
        for_each_part(*set, [&](const routing::TenantPart& part) {
            if (filter.accepts(part.tenant)) {
                return;
            }
            std::uint64_t count = part.local_running;
            if (may_repeat) [[unlikely]] {
                count -= static_cast<std::uint64_t>(
                    std::ranges::count_if(part.set->local().part(0, kComparedMax), repeats));
            }
            access.counts().add_refused_to(access.index_of(part.tenant), count, burst.worker);
            refused += count;
        });
    }
    if (refused != 0) {
        access.counts().add_refused_from(from, refused, burst.worker);
    }
}

}  // namespace

bool Recipients::add_local(const Burst& burst,
                           unsigned lane,
                           const Listeners& listeners,
                           const CapabilityTables& tables) noexcept {
    const routing::AgentId sender = header_in(burst, lane).source;
    const unsigned most = std::min(tables.forwarding.fan_out_max, ForwardingState::kFanOutMax);
    const bool is_crowded = local_rows_of(listeners.providers).size() +
                                local_rows_of(listeners.subscribers).size() +
                                local_rows_of(listeners.by_pattern).size() >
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
    const routing::TenantFilter* const filter = filter_of(burst, lane, tables.forwarding);
    if (filter != nullptr) {
        count_refusals(burst, lane, listeners, *tables.forwarding.access);
    }
    bool has_read_all = true;
    for (const ProviderSet* const set : listeners.sets()) {
        if (set == nullptr) {
            continue;
        }
        for_accepting(*set, filter, [&](const ProviderSet& part) {
            has_read_all = has_read_all && part.local().size() <= kRowsMax;
            for (const Provider& row : part.local().part(0, kRowsMax)) {
                add(set, row);
            }
        });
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
        if (set == nullptr || set->not_running(true).empty()) {
            continue;
        }
        for_accepting(*set, filter_of(burst, lane, forwarding), [&](const ProviderSet& part) {
            for (const Provider& row : part.not_running(true)) {
                const FibEntry* const entry = row.is_silent(tables.fib.loads())
                                                  ? route_of(row, tables.fib, burst.now_ms)
                                                  : nullptr;
                if (entry != nullptr && count_ < forwarding.fan_out_max &&
                    row.agent != header_in(burst, lane).source && !listeners.repeats(set, row) &&
                    (!burst.judged.has(lane) || may_get_copy(burst, lane, *entry, forwarding))) {
                    (*routes_)[count_++] = entry;
                }
            }
        });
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
    const Listeners listeners = listeners_of(burst, lane, tables);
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
