// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/fast_path/providers.h"

#include "dataplane/fast_path/rights.h"
#include "routing/capability/capability_name.h"
#include "routing/capability/nearest_avx2.h"

namespace posthaste::dataplane {

namespace {

using routing::Provider;
using routing::ProviderSet;
using routing::RingPoint;

// As capability_key(). Its bytes would be written one by one and then read at once, which takes the
// CPU longer.
[[nodiscard]] POSTHASTE_IN_LOOP __m128i key_of_capability(const routing::AgentId& id) noexcept {
    const __m128i bytes = routing::load_128(&id);
    const __m128i variant_bit =
        _mm_and_si128(_mm_srli_si128(bytes, 2), _mm_set_epi64x(0, 0x20LL << 48));
    return _mm_or_si128(_mm_or_si128(bytes, _mm_set_epi64x(0xe0, 0)),
                        _mm_slli_epi64(variant_bit, 2));
}

// What parse() would have made of a message.
routing::FrameView view_of(const FastBurst& fast, unsigned lane) noexcept {
    namespace outer = routing::outer;
    const auto at = static_cast<std::uint16_t>(fast.burst.frame[lane]->data_len - fast.bytes[lane]);
    const bool ipv6 = fast.ipv6.has(lane);
    const auto l4 = static_cast<std::uint16_t>(at - outer::kUdpBytes);
    return {.family = ipv6 ? routing::Family::ipv6 : routing::Family::ipv4,
            .l3 = static_cast<std::uint16_t>(l4 - (ipv6 ? outer::kIpv6Bytes : outer::kIpv4Bytes)),
            .l4 = l4,
            .message = at,
            .header_bytes = static_cast<std::uint16_t>(fast.header(lane).header_bytes()),
            .payload_bytes = fast.header(lane).payload_length};
}

}  // namespace

POSTHASTE_AVX2_AES void Providers::prefetch(LaneMask lanes) noexcept {
    for (const unsigned lane : lanes) {
        prefetch_flow(fast_.header(lane), lane, flows_, tables_);
    }
    // Where most conversations are new, their capabilities are found while the flow cache is
    // fetched.
    if (flows_.mostly_new) {
        asked_ = lanes;
        known_ = find_capabilities(lanes);
    }
}

POSTHASTE_AVX2_AES LaneMask Providers::find_capabilities(LaneMask lanes) noexcept {
    const HomeLines lines(fast_.index);
    const std::uint32_t now_ms = fast_.burst.now_ms;
    for (const unsigned lane : lanes) {
        fast_.destination_line[lane] =
            lines.fetch(key_of_capability(fast_.header(lane).destination));
    }
    LaneMask unusable;
    const auto key = [this](unsigned lane) POSTHASTE_LAMBDA {
        return std::bit_cast<routing::AgentId>(key_of_capability(fast_.header(lane).destination));
    };
    const routing::ProviderSets& sets = tables_.sets;
    const auto find_set = [&](unsigned lane,
                              const routing::RouteLine::Copy& route) POSTHASTE_LAMBDA {
        const routing::NextHop hop = route.hop();
        capability_[lane] = hop;
        if (!routing::is_capability_id(fast_.header(lane).destination) || !hop.is_capability() ||
            hop.provider_set() == 0 || !hop.fresh(now_ms)) [[unlikely]] {
            unusable.set(lane);
            return;
        }
        set_version_[lane] = sets.set_version(hop.provider_set());
        const ProviderSet* const set = sets.read(hop.provider_set());
        set_[lane] = set;
        routing::prefetch_line(set);
    };
    const LaneMask known = lanes - for_each_route(lanes, fast_.destination_line, key, find_set);
    for (const unsigned lane : (known - unusable) & fast_.sticky) {
        const ProviderSet* const set = set_[lane];
        if (set != nullptr && set->ring(local_only_).count() != 0 && capability_[lane].lasts())
            [[likely]] {
            set->prefetch(flows_.key[lane], local_only_);
            on_ring_.set(lane);
        }
    }
    return known - unusable;
}

// Finds the provider that a sticky choice tries first.
POSTHASTE_AVX2_AES LaneMask Providers::find_nearest(LaneMask lanes) noexcept {
    for (const unsigned lane : lanes) {
        set_[lane]->prefetch_points(flows_.key[lane], local_only_);
    }
    LaneMask unsure;
    for (const unsigned lane : lanes) {
        const ProviderSet& set = *set_[lane];
        const std::uint32_t number = routing::nearest_avx2(set, flows_.key[lane], local_only_);
        if (number == RingPoint::kEnd) [[unlikely]] {
            unsure.set(lane);
        } else {
            provider_[lane] = set.numbered(number);
            routing::prefetch_line(provider_[lane]);
        }
    }
    LaneMask left;
    for (const unsigned lane : unsure) {
        const std::uint32_t number = set_[lane]->prefetch_choice(flows_.key[lane], local_only_);
        if (number == RingPoint::kEnd) {
            left.set(lane);  // the providers in the ring were removed
        } else {
            provider_[lane] = set_[lane]->numbered(number);
        }
    }
    return lanes - left;
}

// Checks that the provider may get a conversation that begins.
POSTHASTE_AVX2_AES LaneMask Providers::ask_providers(LaneMask lanes) noexcept {
    const HomeLines lines(fast_.index);
    LaneMask left;
    for (const unsigned lane : lanes) {
        const Provider& provider = *provider_[lane];
        const __m128i id = routing::load_128(&provider.agent);
        fast_.destination_line[lane] = lines.fetch(id);
        if (provider.state != routing::AgentState::running ||
            tables_.fib.routers_to_avoid().out(provider.router) ||
            routing::same_128(id, routing::load_128(&fast_.header(lane).source))) [[unlikely]] {
            left.set(lane);
        }
    }
    return lanes - left;
}

POSTHASTE_AVX2_AES LaneMask Providers::find_routes(LaneMask lanes) noexcept {
    const routing::Fib& fib = tables_.fib;
    LaneMask left;
    Burst& burst = fast_.burst;
    const auto id = [this](unsigned lane) -> const routing::AgentId& {
        return provider_[lane]->agent;
    };
    const auto take = [&](unsigned lane, const routing::RouteLine::Copy& route) POSTHASTE_LAMBDA {
        const routing::NextHop& hop = burst.dst_nexthop[lane] = route.hop();
        fast_.entry[lane] = route.number();
        entry_version_[lane] = fib.version_near(route.number());
        // The set may be older than the route.
        const bool usable = provider_[lane]->local() ? route.where() <= routing::NextHop::kHost
                                                     : hop.is_remote() && hop.fresh(burst.now_ms) &&
                                                           !fib.routers().out(hop.router());
        if (!usable || !route.is_current()) [[unlikely]] {
            left.set(lane);
        }
    };
    const LaneMask unknown = for_each_route(lanes, fast_.destination_line, id, take);
    // An index that was replaced does not see later changes, so the versions might be too new.
    return &fib.index() == &fast_.index ? lanes - unknown - left : LaneMask();
}

POSTHASTE_AVX2_AES void Providers::remember(LaneMask lanes) noexcept {
    for (const unsigned lane : lanes) {
        const FlowChoice choice{.set = capability_[lane].provider_set(),
                                .set_version = set_version_[lane],
                                .entry = fast_.entry[lane],
                                .entry_version = entry_version_[lane],
                                .provider = &provider_[lane]->agent,
                                .hop = fast_.burst.dst_nexthop[lane]};
        tables_.conversations.store(flows_.hash[lane],
                                    provider_[lane]->agent_slot,
                                    flow_entry(fast_.header(lane), lane, flows_, choice));
    }
}

POSTHASTE_AVX2_AES LaneMask Providers::follow_conversations(LaneMask lanes) noexcept {
    Burst& burst = fast_.burst;
    flows_.validator.begin(tables_, fast_.port.role == Role::fabric);
    LaneMask followed;
    for (const unsigned lane : lanes) {
        if (const auto* const way =
                valid_flow(fast_.header(lane), lane, flows_, tables_, burst.now_ms)) {
            burst.dst_nexthop[lane] = way->to();
            fast_.entry[lane] = way->entry();
            followed.set(lane);
        }
    }
    flows_.mostly_new = 2 * followed.count() < lanes.count();
    return followed;
}

void Providers::note_providers(LaneMask others, LaneMask nearest) noexcept {
    if (fast_.forwarding.access == nullptr) [[likely]] {
        return;
    }
    const std::uint16_t* const tenants = tables_.fib.tenants();
    for (const unsigned lane : others) {
        fast_.provider[lane] = &tables_.fib.entry(fast_.entry[lane])->agent;
        routing::prefetch_line(tenants + fast_.entry[lane]);
    }
    for (const unsigned lane : nearest) {
        fast_.provider[lane] = &provider_[lane]->agent;
        routing::prefetch_line(tenants + fast_.entry[lane]);
    }
}

POSTHASTE_AVX2_AES LaneMask Providers::allowed(LaneMask lanes) noexcept {
    return fast_.forwarding.access == nullptr ? lanes : check_rights(fast_, lanes);
}

// capability() counts its choices and stores them in the flow cache.
LaneMask Providers::forward_by_stage(LaneMask lanes, Egress& egress) noexcept {
    Burst& burst = fast_.burst;
    for (const unsigned lane : lanes) {
        burst.view[lane] = view_of(fast_, lane);
        burst.dst_nexthop[lane] = capability_[lane];
    }
    const LaneMask others = burst.live - lanes;
    burst.live = lanes;
    burst.anycast |= lanes;
    burst.to_capability |= lanes;
    flows_.index_version = fast_.index.version();
    capability(burst, flows_, tables_);
    const LaneMask chosen = burst.live;
    fast_.leave(lanes - chosen, SlowReason::destination);
    for (const unsigned lane : chosen) {
        burst.dst_nexthop[lane] = routing::NextHop::of(*burst.dst_route[lane]);
        fast_.entry[lane] = tables_.fib.number_of(*burst.dst_route[lane]);
    }
    note_providers(chosen, {});
    const LaneMask done = egress.to_next_hops(allowed(chosen));
    burst.routed = chosen - done;
    burst.live = others | done;
    return done;
}

POSTHASTE_AVX2_AES void Providers::choose(LaneMask lanes) noexcept {
    followed_ = follow_conversations(lanes);
    fresh_ = lanes - followed_;
    if (fresh_.any()) {
        const LaneMask known = asked_.any() ? known_ : find_capabilities(fresh_);
        fast_.leave(fresh_ - known, SlowReason::destination);
        fresh_ = fresh_ & known;
        fast_.ids_found += fresh_.count();
        nearest_ = find_routes(ask_providers(find_nearest(fresh_ & on_ring_)));
    }
    note_providers(followed_, nearest_);
}

POSTHASTE_AVX2_AES LaneMask Providers::forward(Egress& egress) noexcept {
    Burst& burst = fast_.burst;
    LaneMask done = egress.to_next_hops(allowed(followed_ | nearest_));
    remember(nearest_ & done);

    Chosen chosen{};
    chosen[static_cast<std::size_t>(routing::Strategy::sticky)] = (done & fast_.sticky).count();
    for (const unsigned lane : done - fast_.sticky) {
        ++chosen[fast_.header(lane).strategy()];
    }
    for (const unsigned lane : done) {
        burst.dst_route[lane] = tables_.fib.entry(fast_.entry[lane]);
    }
    tables_.conversations.confirm((followed_ & done).count());
    tables_.counters.names.add((done & fast_.named).count());
    count_choices(tables_, chosen);
    burst.anycast = burst.to_capability = done;
    if (const LaneMask rest = fresh_ - nearest_; rest.any()) {
        done |= forward_by_stage(rest, egress);
    }
    burst.followed = followed_ & done;
    return done;
}

}  // namespace posthaste::dataplane
