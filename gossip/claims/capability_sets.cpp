// SPDX-License-Identifier: BSD-3-Clause
#include "gossip/claims/capability_sets.h"

#include <xxhash.h>

#include <algorithm>

#include "routing/base/check.h"

namespace posthaste::gossip::claims {

CapabilitySets::CapabilitySets(const SetLimits& limits, std::uint64_t seed)
    : limits_(limits), seed_(seed), sets_(1) {}

std::uint64_t CapabilitySets::hash_of(std::string_view text) const noexcept {
    if (text.empty()) {
        return 0;
    }
    return std::max<std::uint64_t>(XXH3_64bits_withSeed(text.data(), text.size(), seed_), 1);
}

std::uint32_t CapabilitySets::find(std::uint64_t hash) const noexcept {
    const auto found = places_.find(hash);
    return found == places_.end() ? kNone : found->second;
}

bool CapabilitySets::has_room(std::uint64_t sets, std::uint64_t bytes) const noexcept {
    return places_.size() + sets <= limits_.sets_max && bytes_ + bytes <= limits_.bytes_max;
}

tl::expected<std::uint32_t, Refusal> CapabilitySets::intern(std::string_view text) {
    const std::uint64_t hash = hash_of(text);
    if (const std::uint32_t known = find(hash); known != kNone) {
        ++sets_[known].references;
        return known;
    }
    if (!has_room(1, text.size())) {
        return tl::unexpected(Refusal::sets_full);
    }
    std::uint32_t place = static_cast<std::uint32_t>(sets_.size());
    if (free_.empty()) {
        sets_.emplace_back();
    } else {
        place = free_.back();
        free_.pop_back();
    }
    sets_[place] = {hash, 1, std::string(text)};
    places_.emplace(hash, place);
    bytes_ += text.size();
    return place;
}

void CapabilitySets::hold(std::uint32_t set) noexcept {
    if (set != kNone) {
        ++sets_[set].references;
    }
}

void CapabilitySets::release(std::uint32_t set) {
    if (set == kNone) {
        return;
    }
    Set& held = sets_[set];
    CHECK(held.references > 0);
    if (--held.references == 0) {
        bytes_ -= held.text.size();
        places_.erase(held.hash);
        held = {};
        free_.push_back(set);
    }
}

std::string_view CapabilitySets::text(std::uint32_t set) const noexcept {
    return sets_[set].text;
}

std::uint64_t CapabilitySets::hash(std::uint32_t set) const noexcept {
    return sets_[set].hash;
}

}  // namespace posthaste::gossip::claims
