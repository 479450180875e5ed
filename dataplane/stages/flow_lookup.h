// SPDX-License-Identifier: BSD-3-Clause
// Flow cache stage: an anycast message takes the next hop of the message before it in the same
// conversation. Then neither the capability nor a provider is looked up. Runs on the lcore.
//
// An entry is valid while nothing that the choice depended on has changed. The whole burst is
// looked up before any provider is chosen. So if a frame moves its conversation to another
// provider, that counts from the next burst on. Under access rules, each tenant has conversations
// of its own, since its senders choose among other providers.
#pragma once

#include <array>
#include <cstdint>
#include <cstring>

#include "dataplane/burst/burst.h"
#include "dataplane/stages/capability_tables.h"
#include "routing/access/access_table.h"
#include "routing/base/mix.h"
#include "routing/capability/tenant_parts.h"

namespace posthaste::dataplane {

// Computes the validity tag of a flow cache entry: a 32-bit hash of everything that the cached
// choice depended on, except the sender. The entry is valid while its tag is unchanged.
//
// Each part is multiplied by a 64-bit factor drawn from the lcore's secret, and the upper half of
// the sum is the tag (multilinear hashing, Lemire and Kaser 2014). Different inputs collide with
// probability 2^-32, and senders cannot construct collisions. The capability id is a part of its
// own, since FlowCache compares only a hash of the conversation key, and senders can find two
// capabilities with the same key.
class FlowValidator {
  public:
    // `seed` is the lcore's secret, the same as for its FlowCache.
    explicit FlowValidator(std::uint64_t seed) noexcept;

    // Sets the parts that are the same for a whole burst. `relayed`: it came from another router.
    void begin(const CapabilityTables& tables, bool relayed) noexcept;

    struct Parts {
        std::uint64_t hash = 0;  // of the conversation key
        const routing::AgentId* capability = nullptr;
        std::uint32_t capability_version = 0;  // read before the capability's entry
        std::uint32_t set_version = 0;         // read before the provider set
        unsigned strategy = 0;
        std::uint32_t entry_version = 0;  // of the provider's Fib entry
    };

    [[nodiscard]] std::uint32_t of(const Parts& parts) const noexcept {
        const bool sticky = parts.strategy == static_cast<unsigned>(routing::Strategy::sticky);
        std::uint64_t half[2];
        std::memcpy(half, parts.capability->bytes.data(), sizeof half);
        const std::uint64_t sum =
            all_ + (parts.hash & 0xffffff0000000000) +
            routing::folded_product(half[0] ^ which_[0], half[1] ^ which_[1]) +
            capability_ * parts.capability_version + set_version_ * parts.set_version +
            entry_ * parts.entry_version + (sticky ? sticky_ : 0U);
        return static_cast<std::uint32_t>(sum >> 32);
    }

  private:
    std::array<std::uint64_t, 2> which_;
    std::uint64_t capability_;
    std::uint64_t set_version_;
    std::uint64_t entry_;
    std::uint64_t sticky_;
    std::uint64_t routers_;
    std::uint64_t relayed_;
    std::uint64_t local_first_;
    std::uint64_t rules_;
    std::uint64_t all_ = 0;  // sum of the parts set by begin()
};

// Flow cache keys and hashes of the anycast lanes of a burst. Owned by one worker.
struct BurstFlows {
    explicit BurstFlows(std::uint64_t seed) noexcept : validator(seed) {}

    // An owner is the sender's TenantIndex plus one. kAnyOwner: all providers may be chosen.
    static constexpr std::uint16_t kAnyOwner = 0;

    [[nodiscard]] static std::uint16_t owner_for(const routing::AccessTable& access,
                                                 routing::TenantSlot sender) noexcept {
        return static_cast<std::uint16_t>(access.index_of(sender) + 1);
    }

    [[nodiscard]] std::uint16_t owner_of(std::size_t lane,
                                         const ForwardingState& forwarding) const noexcept {
        return forwarding.access != nullptr ? owner[lane] : kAnyOwner;
    }

    std::array<std::uint64_t, kBurstMax> key;  // conversation_key()
    std::array<std::uint64_t, kBurstMax> hash;
    std::array<std::uint32_t, kBurstMax> capability_version;
    std::array<std::uint16_t, kBurstMax> owner;  // set only under access rules
    LaneMask without_version;                    // their next hops cannot be stored
    FlowValidator validator;
    std::uint64_t index_version = 0;  // of the Fib index that answered the lookups
    bool mostly_new = false;          // the last burst with anycast lanes had more misses than hits
    bool mostly_narrowed = false;     // and many of its senders were refused by part of a set
};

// The providers of the set that the owner's messages may go to.
[[nodiscard]] inline routing::AcceptingProviders narrow_for(
    std::uint16_t owner,
    const routing::ProviderSet& set,
    const ForwardingState& forwarding) noexcept {
    return owner == BurstFlows::kAnyOwner
               ? routing::AcceptingProviders{&set}
               : routing::narrow(set, forwarding.access->filter_for(owner - 1));
}

// Computes key and hash of an anycast lane, and prefetches its flow cache lines.
inline void prefetch_flow(const routing::WireHeader& header,
                          std::uint64_t salt,
                          unsigned lane,
                          BurstFlows& flows,
                          const CapabilityTables& tables) noexcept {
    const std::uint64_t key = routing::conversation_key(header.conversation, header.destination);
    const std::uint64_t hash = tables.conversations.hash(key ^ salt);
    tables.conversations.prefetch(hash);
    flows.key[lane] = key;
    flows.hash[lane] = hash;
    flows.capability_version[lane] = tables.fib.version_of_capability(header.destination);
}

// Whether an entry of the flow cache is valid for the lane. The validator must have begun the
// burst.
[[nodiscard, gnu::always_inline]] inline bool is_valid_flow(
    const routing::FlowCache::PackedEntry& way,
    const routing::WireHeader& header,
    unsigned lane,
    const BurstFlows& flows,
    const CapabilityTables& tables,
    std::uint32_t now_ms) noexcept {
    const std::uint32_t now =
        flows.validator.of({.hash = flows.hash[lane],
                            .capability = &header.destination,
                            .capability_version = flows.capability_version[lane],
                            .set_version = tables.sets.set_version(way.set()),
                            .strategy = header.strategy(),
                            .entry_version = tables.fib.version_near(way.entry())});
    // Only remote routes expire.
    if (now != way.validity_tag() ||
        (way.where() == routing::NextHop::kRemote && !way.to().fresh(now_ms))) [[unlikely]] {
        return false;
    }
    // A message does not go back to its sender.
    const bool own = routing::FlowCache::mark_of(header.source) == way.mark() &&
                     tables.fib.entry(way.entry())->agent == header.source;
    return !own;
}

// Computes owners, keys and hashes of these anycast lanes, and prefetches their flow cache lines.
// Call it before flow_cache_lookup().
void prefetch_flows(const Burst& burst,
                    LaneMask lanes,
                    BurstFlows& flows,
                    const CapabilityTables& tables) noexcept;

// Sets dst_route, dst_nexthop and `followed` of anycast lanes with a valid entry. Returns the other
// anycast lanes.
LaneMask flow_cache_lookup(Burst& burst,
                           BurstFlows& flows,
                           const CapabilityTables& tables) noexcept;

// Which provider was chosen for a conversation, and what the choice depended on.
struct FlowChoice {
    std::uint32_t set = 0;            // number of the provider set
    std::uint32_t set_version = 0;    // read before the provider set
    std::uint32_t entry = 0;          // number of the provider's Fib entry
    std::uint32_t entry_version = 0;  // version_near() the entry, while it was in use
    std::uint32_t mark = 0;           // of the provider
    routing::NextHop hop;
};

// What the flow cache stores for the next frame of the conversation.
[[nodiscard]] inline routing::FlowCache::Entry flow_entry(const routing::WireHeader& header,
                                                          unsigned lane,
                                                          const BurstFlows& flows,
                                                          const FlowChoice& choice) noexcept {
    return {
        .entry = choice.entry,
        .set = choice.set,
        .validity_tag = flows.validator.of({.hash = flows.hash[lane],
                                            .capability = &header.destination,
                                            .capability_version = flows.capability_version[lane],
                                            .set_version = choice.set_version,
                                            .strategy = header.strategy(),
                                            .entry_version = choice.entry_version}),
        .mark = choice.mark,
        .to = choice.hop};
}

// Stores the choice for the next frame of the conversation: its provider and the provider's Fib
// entry. Only for anycast lanes that missed the cache. Redirected lanes are not anycast, so a
// provider is chosen for each of them. Read `set_version` before the provider set.
void flow_cache_store(const Burst& burst,
                      unsigned lane,
                      const BurstFlows& flows,
                      std::uint32_t set_version,
                      std::uint32_t set,
                      const routing::Provider& provider,
                      const routing::FibEntry& entry,
                      const CapabilityTables& tables) noexcept;

}  // namespace posthaste::dataplane
