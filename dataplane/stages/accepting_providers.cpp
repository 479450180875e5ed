// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/accepting_providers.h"

#include <cmath>
#include <utility>

#include "dataplane/stages/capability.h"

namespace posthaste::dataplane {

namespace {

using routing::AgentState;
using routing::FibEntry;
using routing::Provider;
using routing::Strategy;

// Salt for flow cache keys. Keeps the providers selected for one tenant apart from the provider
// set's normal selections, and from those for other tenants.
constexpr std::uint64_t kOfTenant = 0x2545f4914f6cdd1d;

bool takes_sender(routing::TenantSlot provider,
                  const AcceptingAsk& ask,
                  const routing::AccessTable& access) noexcept {
    return access.rules().judge(ask.sender, access.index_of(provider)) !=
           routing::AccessVerdict::refused;
}

// Calls `visit` for up to kAcceptingSearchMax providers of the set, skipping the message's sender.
// Stops when `visit` returns false.
template <typename Visit>
void search_providers(const AcceptingAsk& ask, const Visit& visit) noexcept {
    const routing::ProviderList all = ask.set.providers();
    const std::size_t first =
        all.size() <= kAcceptingSearchMax ? 0 : routing::mix(ask.header.conversation) % all.size();
    const routing::ProviderList head = all.part(first, kAcceptingSearchMax);
    const routing::ProviderList rest =
        all.part(0, std::min<std::size_t>(first, kAcceptingSearchMax - head.size()));
    for (const routing::ProviderList& part : {head, rest}) {
        for (const Provider& provider : part) {
            if (provider.agent != ask.header.source && !visit(provider)) {
                return;
            }
        }
    }
}

struct AcceptingCandidate {
    const FibEntry* route = nullptr;
    std::uint32_t rank = 0;  // a higher rank wins; `draw` breaks ties
    double draw = 0;

    [[nodiscard]] bool beats(const AcceptingCandidate& other) const noexcept {
        return other.route == nullptr || std::pair(rank, draw) > std::pair(other.rank, other.draw);
    }
};

// Rendezvous hashing, so that a conversation keeps its provider while others come and go. With
// weights as by Schindelhauer and Schomaker (2005).
AcceptingCandidate candidate_of(const Provider& provider,
                                std::uint64_t key,
                                const AcceptingAsk& ask,
                                const CapabilityTables& tables) noexcept {
    const auto strategy = static_cast<Strategy>(ask.header.strategy());
    const bool is_near = provider.local() && (ask.relayed || tables.forwarding.local_first);
    const bool stays = !tables.fib.routers_to_avoid().out(provider.router);
    const std::uint64_t hash =
        routing::mix(routing::mix(key ^ routing::id_half(provider.agent, 0)) ^
                     routing::id_half(provider.agent, 8));
    const double even = (static_cast<double>(hash >> 12) + 0.5) * 0x1p-52;
    return {.rank = (is_near ? 1U << 17 : 0) | (stays ? 1U << 16 : 0) |
                    (strategy == Strategy::priority ? provider.priority : 0U),
            .draw = strategy == Strategy::weighted ? std::log(even) / provider.weight : even};
}

}  // namespace

const Provider* refusing_provider(const AcceptingAsk& ask,
                                  const routing::AccessTable& access) noexcept {
    const Provider* refuses = nullptr;
    search_providers(ask, [&](const Provider& provider) {
        refuses = takes_sender(provider.tenant, ask, access) ? nullptr : &provider;
        return refuses != nullptr;
    });
    return refuses;
}

const FibEntry* choose_accepting(const AcceptingAsk& ask,
                                 const CapabilityTables& tables,
                                 std::uint32_t now_ms) noexcept {
    const routing::AccessTable& access = *tables.forwarding.access;
    const auto usable = [&](const Provider& provider) -> const FibEntry* {
        const FibEntry* const route = route_of(provider, tables.fib, now_ms);
        return route != nullptr && takes_sender(route->tenant, ask, access) ? route : nullptr;
    };
    const std::uint64_t key =
        routing::conversation_key(ask.header.conversation, ask.header.destination);
    const std::uint64_t memory = key ^ (ask.sender + 1U) * kOfTenant;
    const auto strategy = static_cast<Strategy>(ask.header.strategy());

    const std::uint32_t slot = tables.conversations.find(memory);
    const Provider* const known =
        slot == routing::FlowCache::kNone ? nullptr : ask.set.of_slot(slot);
    if (known != nullptr && known->agent != ask.header.source && (known->local() || !ask.relayed) &&
        (known->state == AgentState::draining ||
         (known->state == AgentState::running && strategy != Strategy::sticky))) {
        if (const FibEntry* const route = usable(*known)) {
            return route;
        }
    }

    AcceptingCandidate best;
    AcceptingCandidate second;
    const FibEntry* silent = nullptr;
    search_providers(ask, [&](const Provider& provider) {
        if (silent == nullptr && provider.is_silent(tables.fib.loads())) {
            silent = usable(provider);
        }
        if (provider.state == AgentState::running && takes_sender(provider.tenant, ask, access)) {
            AcceptingCandidate next = candidate_of(provider, key, ask, tables);
            next.route = next.beats(second) ? usable(provider) : nullptr;
            if (next.route != nullptr) {
                second = next.beats(best) ? std::exchange(best, next) : next;
            }
        }
        return true;
    });
    if (best.route == nullptr) {
        return silent;
    }
    const routing::LoadTable& loads = tables.fib.loads();
    if (strategy == Strategy::least_loaded && second.route != nullptr && second.rank == best.rank &&
        loads.rank(second.route->agent_slot) < loads.rank(best.route->agent_slot)) {
        best = second;
    }
    tables.conversations.keep(memory, best.route->agent_slot);
    return best.route;
}

}  // namespace posthaste::dataplane
