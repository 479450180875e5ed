// SPDX-License-Identifier: BSD-3-Clause
#include "routing/capability/changed_providers.h"

#include <algorithm>
#include <bit>
#include <cstring>

#include "routing/lookup/key_hash.h"

namespace posthaste::routing {

namespace {

std::uint64_t seed_for_changes() {
    static const std::uint64_t seed = [] {
        const KeyHash::Key key = KeyHash::random_key();
        std::uint64_t word = 0;
        std::memcpy(&word, &key, sizeof word);
        return word;
    }();
    return seed;
}

}  // namespace

ChangedProviders::ChangedProviders(std::span<const ProviderChange> changes)
    : changes_(changes),
      seed_(seed_for_changes()),
      other_seed_(mix(seed_)),
      last_(std::bit_ceil(2 * changes.size() + 2)),
      filter_(last_.size()) {
    added_.reserve(changes.size());
    for (std::size_t number = changes.size(); number > 0; --number) {
        const ProviderChange& change = changes[number - 1];
        const std::uint64_t hash = hash_of(change.provider.agent);
        std::uint32_t& place = last_[place_of(change.provider.agent, hash)];
        if (place != 0) {
            continue;
        }
        place = static_cast<std::uint32_t>(number);
        filter_[word_of(hash)] |= 1U << hash % 32;
        if (!change.remove) {
            added_.push_back(&change.provider);
        }
    }
    std::sort(added_.begin(), added_.end(), [](const Provider* a, const Provider* b) {
        return is_listed_before(*a, *b);
    });
}

std::size_t ChangedProviders::place_of(const AgentId& agent, std::uint64_t hash) const noexcept {
    std::size_t at = word_of(hash);
    while (last_[at] != 0 && changes_[last_[at] - 1].provider.agent != agent) {
        at = (at + 1) & (last_.size() - 1);
    }
    return at;
}

std::vector<const Provider*> ChangedProviders::added_to(std::span<const Provider> sorted) const {
    std::vector<const Provider*> all;
    all.reserve(sorted.size() + added_.size());
    auto next = added_.begin();
    for (const Provider& provider : sorted) {
        for (; next != added_.end() && is_listed_before(**next, provider); ++next) {
            all.push_back(*next);
        }
        if (!has(provider.agent)) {
            all.push_back(&provider);
        }
    }
    all.insert(all.end(), next, added_.end());
    return all;
}

}  // namespace posthaste::routing
