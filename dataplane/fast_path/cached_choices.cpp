// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/fast_path/cached_choices.h"

#include <bitset>

#include "dataplane/stages/capability.h"

namespace posthaste::dataplane {

using routing::ProviderRoute;
using routing::RingKey;

POSTHASTE_AVX2_AES LaneMask CachedChoices::begin(LaneMask lanes,
                                                 const Column& sets,
                                                 routing::SelectionCache::View tables) noexcept {
    const BurstFlows& flows = flows_;
    for (const unsigned lane : (lanes & fast_.sticky)) {
        const routing::SelectionTable table = table_[lane] = tables.find(sets[lane]);
        if (!table.cells().empty()) [[likely]] {
            routing::prefetch_line(cell_[lane] =
                                       &cell_at(table.cells(), RingKey(flows.key[lane]).position));
        } else if (table) {
            routing::prefetch_line(route_[lane] = table.routes());
            sole_.set(lane);
        } else {
            lanes.clear(lane);
        }
    }
    for (const unsigned lane : lanes - fast_.sticky) {
        table_[lane] = tables.find(sets[lane]);
        if (table_[lane]) {
            routing::prefetch_line(table_[lane].head());
        } else {
            lanes.clear(lane);
        }
    }
    return lanes_ = lanes;
}

void CachedChoices::search_cells() noexcept {
    const BurstFlows& flows = flows_;
    for (const unsigned lane : (lanes_ & fast_.sticky) - sole_) {
        const routing::CellMatch match = match_cell(*cell_[lane], flows.key[lane]);
        if (match.is_winner()) [[likely]] {
            routing::prefetch_line(route_[lane] = table_[lane].routes() + match.row);
        } else {
            routing::prefetch_line(&cell_at(table_[lane].cells(), cell_[lane]->horizon));
            unsure_.set(lane);
        }
    }
}

POSTHASTE_AVX2_AES void CachedChoices::search_further() noexcept {
    for (const unsigned lane : unsure_) {
        const routing::SelectionTable table = table_[lane];
        std::uint32_t row = search_two_cells(table.cells(), flows_.key[lane]);
        if (row == routing::RingPoint::kEnd) [[unlikely]] {
            row = table.head()->set->prefetch_choice(flows_.key[lane], table.head()->local_only);
        }
        route_[lane] = table.routes() + row;
    }
}

POSTHASTE_AVX2_AES void CachedChoices::draw() noexcept {
    const bool relayed = fast_.port.role == Role::fabric;
    for (const unsigned lane : lanes_ - fast_.sticky) {
        const routing::SelectionTable table = table_[lane];
        const routing::FirstDraws& draws = table.head()->draws;
        if (draws.running.size() == 0) [[unlikely]] {
            lanes_.clear(lane);
            continue;
        }
        const routing::WireHeader& header = fast_.header(lane);
        const auto strategy = static_cast<routing::Strategy>(header.strategy());
        const auto draw = routing::draw_of(flows_.key[lane], choices_before(header, relayed));
        routing::prefetch_line(route_[lane] = table.routes() + draws.first(strategy, draw));
        if (strategy == routing::Strategy::least_loaded) {
            routing::prefetch_line(second_[lane] = table.routes() + draws.second(draw));
            by_load_.set(lane);
        }
    }
}

POSTHASTE_AVX2_AES void CachedChoices::choose() noexcept {
    search_cells();
    if ((lanes_ - fast_.sticky).any()) {
        draw();
    }
}

// Whether the fast path may send `message` to this provider. A provider whose id has the same
// 32-bit fingerprint as the sender's id may be the sender itself. It counts as unavailable, so that
// the slower `capability` stage makes the selection.
bool CachedChoices::is_available(const ProviderRoute& route,
                                 const std::uint8_t* message) const noexcept {
    const auto& header = *reinterpret_cast<const routing::WireHeader*>(message);
    if (route.fingerprint == fingerprint_of(header.source)) [[unlikely]] {
        return false;
    }
    const routing::NextHop& hop = route.hop;
    if (hop.where() <= routing::NextHop::kHost) [[likely]] {
        return true;
    }
    const routing::Fib& fib = fast_.tables.fib;
    return hop.is_remote() && fast_.port.role == Role::edge && hop.fresh(fast_.burst.now_ms) &&
           !fib.routers().out(hop.router()) && !fib.routers_to_avoid().out(hop.router());
}

POSTHASTE_AVX2_AES void CachedChoices::compare_loads() noexcept {
    const routing::LoadTable& loads = fast_.tables.fib.loads();
    for (const unsigned lane : by_load_) {
        const std::array pair = {route_[lane], second_[lane]};
        const std::size_t less = loads.rank(pair[1]->agent_slot) < loads.rank(pair[0]->agent_slot);
        route_[lane] = pair[less];
        second_[lane] = pair[1 - less];
    }
    for (const unsigned lane : by_load_) {
        if (!is_available(*second_[lane], fast_.burst.message[lane])) [[unlikely]] {
            lanes_.clear(lane);
        }
    }
}

// Returns the messages whose conversation may already have a provider, in the flow cache or from an
// earlier message of this burst. Messages with the sticky strategy are never returned, since that
// strategy's result does not depend on earlier selections.
POSTHASTE_AVX2_AES LaneMask CachedChoices::continuing(LaneMask choosing) const noexcept {
    const routing::FlowCache& conversations = fast_.tables.conversations;
    LaneMask found;
    for (const unsigned lane : lanes_ - fast_.sticky) {
        if (conversations.may_know(flows_.hash[lane])) [[unlikely]] {
            found.set(lane);
        }
    }
    std::bitset<2'048> seen;
    for (const unsigned lane : choosing) {
        const std::uint64_t hash = flows_.hash[lane];
        if (seen[hash % seen.size()]) [[unlikely]] {
            for (const unsigned earlier : (choosing & LaneMask::first(lane))) {
                found |= LaneMask(std::uint64_t{flows_.hash[earlier] == hash} << lane);
            }
        }
        seen[hash % seen.size()] = true;
    }
    return found - fast_.sticky;
}

POSTHASTE_AVX2_AES LaneMask CachedChoices::take_routes(LaneMask choosing) noexcept {
    if (unsure_.any()) {
        search_further();
    }
    if ((lanes_ - fast_.sticky).any()) {
        compare_loads();
        lanes_ = lanes_ - continuing(choosing);
    }
    Routes& destinations = fast_.destinations;
    Burst& burst = fast_.burst;
    const routing::FibEntry* const entries = fast_.tables.fib.entry(1);
    for (const std::size_t lane : lanes_) {
        const ProviderRoute& route = *route_[lane];
        if (!is_available(route, burst.message[lane])) [[unlikely]] {
            lanes_.clear(static_cast<unsigned>(lane));
            continue;
        }
        destinations.set(lane, route.hop, route.entry);
        burst.dst_route[lane] = entries + route.entry - 1;
    }
    return lanes_;
}

}  // namespace posthaste::dataplane
