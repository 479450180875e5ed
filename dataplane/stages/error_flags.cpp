// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/error_flags.h"

#include <algorithm>

#include "dataplane/stages/segments.h"
#include "routing/capability/capability_name.h"
#include "routing/capability/missing_offers.h"

namespace posthaste::dataplane {

using routing::AgentId;
using routing::Drop;
using routing::FibEntry;
using routing::Provider;
using routing::ProviderSet;
using routing::RouteKind;

namespace {

const FibEntry* entry_in(const routing::Fib& fib, const AgentId& id) noexcept {
    const AgentId* const key = &id;
    const FibEntry* entry = nullptr;
    fib.lookup({&key, 1}, &entry);
    return entry;
}

bool is_registered(const FibEntry* entry) noexcept {
    return entry != nullptr && entry->kind != RouteKind::capability && !entry->has_left();
}

// For a message that found no available provider: whether a provider is registered at another
// router that could not be used. A running provider always counts, since its router may have come
// back into service after the selection. Providers in other states count only if their router is
// out of service.
bool has_provider_elsewhere(const routing::WireHeader& header,
                            const CapabilityTables& tables) noexcept {
    const FibEntry* const entry = entry_in(tables.fib, routing::capability_key(header.destination));
    const ProviderSet* const set = entry != nullptr && entry->kind == RouteKind::capability
                                       ? tables.sets.read(entry->provider_set())
                                       : nullptr;
    if (set == nullptr) {
        return false;
    }
    const routing::ProviderList remote =
        set->providers().part(set->totals().local, ProviderSet::kScan);
    return std::ranges::any_of(remote, [&](const Provider& provider) {
        return provider.agent != header.source &&
               (provider.state == routing::AgentState::running ||
                tables.fib.routers().out(provider.router)) &&
               is_registered(entry_in(tables.fib, provider.agent));
    });
}

bool is_unreachable(const Burst& burst, unsigned lane, const CapabilityTables* tables) noexcept {
    const routing::WireHeader& header = header_in(burst, lane);
    switch (burst.reason[lane]) {
        case Drop::not_here:
            return true;
        case Drop::unknown_agent:
            // For a message to a capability, unknown_agent means that the selected provider's
            // router just went out of service.
            return burst.unchecked.has(lane) || burst.to_capability.has(lane) ||
                   (tables != nullptr && is_registered(entry_in(tables->fib, header.destination)));
        case Drop::no_provider:
            return tables != nullptr && has_provider_elsewhere(header, *tables);
        default:
            return false;
    }
}

}  // namespace

routing::Missing missing_for(const Burst& burst,
                             unsigned lane,
                             const ForwardingState& forwarding) noexcept {
    const auto name =
        routing::capability_name_in(first_segment(burst.frame[lane]), burst.view[lane]);
    return forwarding.missing == nullptr || !burst.to_capability.has(lane)
               ? routing::Missing::nothing
               : forwarding.missing->of(header_in(burst, lane).destination, name, burst.now_ms);
}

std::uint16_t error_flags(const Burst& burst,
                          unsigned lane,
                          const ForwardingState& forwarding,
                          const CapabilityTables* tables) noexcept {
    namespace answer_flag = routing::answer_flag;
    const Drop why = burst.reason[lane];
    if ((header_in(burst, lane).flags & routing::flag::extended) == 0) {
        return 0;
    }
    if (why == Drop::access) {
        return answer_flag::final;
    }
    if (why == Drop::revoked) {
        return answer_flag::final | answer_flag::unreachable;
    }
    if (why == Drop::policy) {
        return burst.unchecked.has(lane) ? 0 : answer_flag::final;
    }
    if (!routing::is_about_destination(error_of(why))) {
        return 0;
    }
    if (why == Drop::agent_stopped) {
        // A router that is cut off from its cluster cannot tell an agent that has moved to another
        // router from an agent that has stopped.
        const bool may_have_moved =
            forwarding.condition == routing::RouterCondition::cut_off || forwarding.missed_moves;
        return may_have_moved && forwarding.unsettled ? answer_flag::unsettled : 0;
    }
    return (is_unreachable(burst, lane, tables) ? answer_flag::unreachable : 0) |
           (forwarding.unsettled ? answer_flag::unsettled : 0);
}

}  // namespace posthaste::dataplane
