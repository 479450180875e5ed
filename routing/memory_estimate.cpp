// SPDX-License-Identifier: BSD-3-Clause
#include "routing/memory_estimate.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "routing/base/malloc_bytes.h"
#include "routing/capability/provider_memory.h"
#include "routing/lookup/cache_admission.h"
#include "routing/lookup/fib.h"
#include "routing/rib/access_log.h"
#include "routing/rib/rib.h"

namespace posthaste::routing {

namespace {

// A node of a GrowingMap: a pointer, then the pair.
template <typename Record>
constexpr std::uint64_t kNodeBytes = sizeof(void*) + sizeof(std::pair<const AgentId, Record>);

std::uint64_t chunked_bytes(std::uint64_t count, std::uint64_t each) noexcept {
    constexpr std::uint64_t kElements = Chunked<void*>::kChunk;
    return (count + kElements - 1) / kElements * kElements * each;
}

std::uint64_t bucket_bytes(std::uint64_t count) noexcept {
    return chunked_bytes(count, sizeof(void*));
}

// The EndpointIndex has one chain per agent.
constexpr std::uint64_t kChainBytes = 2 * sizeof(void*);

std::uint64_t text_bytes(std::uint64_t length) noexcept {
    constexpr std::uint64_t kInside = 15;
    return length <= kInside ? 0 : malloc_bytes(length + 1);
}

std::uint64_t agent_bytes(const AgentShape& shape) noexcept {
    return malloc_bytes(kNodeBytes<AgentRecord>) + text_bytes(shape.name_bytes) +
           malloc_bytes(OfferList::bytes(shape.capabilities));
}

std::uint64_t route_bytes(const AgentShape& shape) noexcept {
    return malloc_bytes(kNodeBytes<RouteRecord>) +
           malloc_bytes(OfferList::bytes(shape.capabilities));
}

}  // namespace

std::uint64_t estimate_rib(std::uint32_t agents,
                           std::uint32_t routes,
                           const AgentShape& shape) noexcept {
    const std::uint64_t chains = chunked_bytes(agents, kChainBytes);
    return agents * agent_bytes(shape) + bucket_bytes(agents) + chains +
           routes * route_bytes(shape) + bucket_bytes(routes);
}

MemoryEstimate estimate_memory(const MemoryDemand& demand) noexcept {
    const std::uint32_t agents = demand.local + demand.remote;
    const std::uint32_t capacity = std::max(agents + demand.names, 1U);
    const std::uint64_t places = std::uint64_t{capacity} + Fib::slack_for(capacity);
    MemoryEstimate estimate;
    estimate.authority = FibIndex::planned_heap_bytes(capacity, false);
    estimate.table = demand.table ? RouteTable::planned_heap_bytes(capacity) : 0;
    estimate.entries =
        Fib::planned_heap_bytes(capacity, demand.table) - estimate.authority - estimate.table;
    estimate.rekey = FibIndex::planned_heap_bytes(capacity, demand.table);
    estimate.caches = demand.table ? 0 : demand.cache_lines * sizeof(RouteLine);
    // Free lists of entries and agent slots, a bit per entry in use, a byte per line of the table.
    constexpr std::uint64_t kLineBytes = 64;
    constexpr std::uint64_t kObjectBytes = 2'048;  // the objects themselves
    // And the tenant of each entry. A large array of them takes whole hugepages.
    constexpr std::uint64_t kHugepage = 2 << 20;
    const std::uint64_t tenants = (places + 1) * sizeof(FibEntry::tenant);
    const std::uint64_t unit = tenants >= kHugepage / 4 ? kHugepage : kLineBytes;
    estimate.lists = kObjectBytes + malloc_bytes((tenants + unit - 1) / unit * unit) +
                     3 * malloc_bytes(places * sizeof(std::uint32_t)) + malloc_bytes(places / 8) +
                     malloc_bytes((estimate.table + estimate.caches) / kLineBytes) +
                     HostTable::planned_bytes(capacity);
    estimate.access =
        malloc_bytes(AccessLog::planned_bytes(static_cast<std::uint32_t>(places))) +
        (estimate.caches != 0 ? malloc_bytes(places * CacheAdmission::kBytesPerEntry) : 0);
    estimate.rib = estimate_rib(demand.local, demand.static_routes, demand.shape) +
                   (demand.shape.capabilities > 0 ? chunked_bytes(agents, sizeof(OfferList)) : 0);
    // Assumes that agents are spread evenly over all names: small sets need the most memory per
    // provider.
    const std::uint64_t offers = std::uint64_t{agents} * demand.shape.capabilities;
    const std::uint64_t sets =
        std::clamp<std::uint64_t>(demand.names, 1, std::max<std::uint64_t>(offers, 1));
    const auto taken = [&demand](std::uint64_t members) {
        return estimate_providers_allocated(members, 0, demand.tenants);
    };
    estimate.providers =
        (sets - offers % sets) * taken(offers / sets) + offers % sets * taken(offers / sets + 1);
    return estimate;
}

}  // namespace posthaste::routing
