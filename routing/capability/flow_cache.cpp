// SPDX-License-Identifier: BSD-3-Clause
#include "routing/capability/flow_cache.h"

#include <algorithm>
#include <bit>

#include "routing/base/advise_hugepages.h"
#include "routing/base/check.h"

namespace posthaste::routing {

namespace {

constexpr std::size_t kSetsMax = std::size_t{1} << 23;  // for the journal

}  // namespace

std::size_t FlowCache::sets_for(std::size_t entries) noexcept {
    return std::bit_ceil(std::max<std::size_t>(1, (entries + kPlaces - 1) / kPlaces));
}

std::size_t FlowCache::planned_bytes(std::size_t entries) noexcept {
    return sets_for(entries) * (sizeof(Set) + kRecords * FlowJournal::kBytesPerRecord);
}

FlowCache::FlowCache(std::size_t entries, std::uint64_t seed)
    : sets_count_(sets_for(entries)),
      seed_(seed),
      factor_(mix(seed + kMixStep) | 1),
      journal_(sets_count_ * kRecords) {
    CHECK(sets_count_ <= kSetsMax);
    const std::size_t bytes = sets_count_ * sizeof(Set);
    // The kernel chooses the size of a page when it is first written.
    sets_.reset(static_cast<Set*>(::operator new (bytes, std::align_val_t{alignof(Set)})));
    advise_hugepages(sets_.get(), bytes);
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
        const bool is_recent = journal_.size() != 0 && journal_.seems_recent(hashed);
        const std::uint32_t journaled = is_recent ? journal_.find(hashed) : kNone;
        if (journaled != kNone) {
            replay(hashed, journaled);
        }
        return journaled;
    }
    ++stats_.hit;
    const std::uint32_t agent_slot = set.agent_slot[place];
    if (place >= kUnordered) {
        put_first(set, place);
    }
    return agent_slot;
}

// If the sets have another provider, the journal may be newer.
bool FlowCache::uses(std::uint64_t key, std::uint32_t agent_slot) noexcept {
    if (find(key) == agent_slot) {
        return true;
    }
    const bool is_journaled = journal_.find(hash(key)) == agent_slot;
    if (is_journaled) {
        replay(hash(key), agent_slot);
    }
    return is_journaled;
}

void FlowCache::replay(std::uint64_t hash, std::uint32_t agent_slot) noexcept {
    const auto tag = static_cast<std::uint32_t>(hash);
    Set& set = set_of(hash);
    const std::uint64_t kept = stats_.kept;  // journal() has counted it
    if (const unsigned place = keep_in(set, place_of(set, tag), tag, agent_slot);
        place >= kUnordered) {
        put_first(set, place);
    }
    stats_.kept = kept;
    ++stats_.hit;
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
