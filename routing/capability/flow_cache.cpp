// SPDX-License-Identifier: BSD-3-Clause
#include "routing/capability/flow_cache.h"

#include <algorithm>
#include <bit>

#include "routing/base/advise_hugepages.h"
#include "routing/base/check.h"

namespace posthaste::routing {

namespace {

constexpr std::size_t kSetsMax = std::size_t{1} << 32;  // half of the hash selects the set

}  // namespace

std::size_t FlowCache::planned_bytes(std::size_t entries) noexcept {
    return std::bit_ceil(std::max<std::size_t>(1, (entries + kPlaces - 1) / kPlaces)) * sizeof(Set);
}

FlowCache::FlowCache(std::size_t entries, std::uint64_t seed)
    : sets_count_(planned_bytes(entries) / sizeof(Set)),
      seed_(seed),
      factor_(mix(seed + kMixStep) | 1) {
    CHECK(sets_count_ <= kSetsMax);
    // The kernel chooses the size of a page when it is first written.
    sets_.reset(static_cast<Set*>(::operator new (memory_bytes(), std::align_val_t{alignof(Set)})));
    advise_hugepages(sets_.get(), memory_bytes());
    std::uninitialized_default_construct_n(sets_.get(), sets_count_);
}

unsigned FlowCache::put_first(Set& set, unsigned from) noexcept {
    const auto rotate = [from](auto& row) {
        std::rotate(row.begin(), row.begin() + from, row.begin() + from + 1);
    };
    rotate(set.tag);
    rotate(set.way);
    rotate(set.agent_slot);
    return 0;
}

std::uint32_t FlowCache::find(std::uint64_t key) noexcept {
    const std::uint64_t hashed = hash(key);
    Set& set = set_of(hashed);
    const unsigned place = place_of(set, static_cast<std::uint32_t>(hashed));
    if (place == kPlaces || set.agent_slot[place] == kNone) {
        return kNone;
    }
    ++stats_.hit;
    const std::uint32_t agent_slot = set.agent_slot[place];
    if (place >= kUnordered) {
        put_first(set, place);
    }
    return agent_slot;
}

unsigned FlowCache::keep_in(Set& set,
                            unsigned place,
                            std::uint32_t tag,
                            std::uint32_t agent_slot) noexcept {
    if (place == kPlaces || set.agent_slot[place] == kNone) {
        ++stats_.kept;
        stats_.displaced += set.agent_slot[kPlaces - 1] != kNone ? 1 : 0;
        stats_.held += set.agent_slot[kPlaces - 1] == kNone ? 1 : 0;
        if (set.agent_slot[kEntrance] != kNone) [[likely]] {
            return enter(set, tag, agent_slot);
        }
        const auto at = static_cast<unsigned>(std::ranges::find(set.agent_slot, kNone) -
                                              set.agent_slot.begin());
        set.tag[at] = tag;
        set.way[at].clear();
        set.agent_slot[at] = agent_slot;
        return at;
    }
    if (set.agent_slot[place] != agent_slot) {
        ++stats_.kept;
        set.agent_slot[place] = agent_slot;
        set.way[place].clear();
    }
    return place < kUnordered ? place : put_first(set, place);
}

void FlowCache::note(std::uint64_t hash, std::uint32_t agent_slot, const Entry& way) noexcept {
    Set& set = set_of(hash);
    const unsigned place = place_of(set, static_cast<std::uint32_t>(hash));
    if (place != kPlaces && set.agent_slot[place] == agent_slot) {
        set.way[place].write(way);
    }
}

}  // namespace posthaste::routing
