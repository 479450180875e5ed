// SPDX-License-Identifier: BSD-3-Clause
#include "routing/pattern/pattern_names.h"

#include <algorithm>
#include <utility>

#include "routing/base/mix.h"

namespace posthaste::routing {

std::size_t PatternNames::VectorHash::operator()(
    const std::vector<std::uint32_t>& v) const noexcept {
    std::uint64_t hash = v.size();
    for (const std::uint32_t number : v) {
        hash = mix(hash * kMixStep + number);
    }
    return hash;
}

PatternNames::PatternNames(const PatternNamesOptions& options, const KeyHash::Key& key)
    : options_(options), by_id_(KeyedIdHash{KeyHash(key)}) {}

PatternNames::~PatternNames() = default;

void PatternNames::set_options(const PatternNamesOptions& options) {
    options_ = options;
    while (matched_.count > options_.matched_max) {
        drop(*matched_.names.first());
    }
    while (unmatched_.count > options_.unmatched_max) {
        drop(*unmatched_.names.first());
    }
}

PatternNames::Found PatternNames::find(const AgentId& id, std::uint64_t now_ms) const {
    const auto found = by_id_.find(id);
    if (found == by_id_.end()) {
        return {};
    }
    const Name& name = *found->second;
    if (name.combination != nullptr) {
        return name.combination->second.outdated ? Found{}
                                                 : Found{true, name.combination->first, 0};
    }
    return name.until_ms > now_ms ? Found{true, {}, name.until_ms} : Found{};
}

PatternNames::Found PatternNames::put(const AgentId& id,
                                      std::string_view name,
                                      std::span<const std::uint32_t> patterns,
                                      std::uint64_t now_ms) {
    auto& place = by_id_[id];
    if (place != nullptr) {
        leave(*place);
    } else {
        place = std::make_unique<Name>(Name{.id = id, .text = std::string(name)});
    }
    Name& put = *place;
    put.sequence = ++sequence_;
    put.until_ms = patterns.empty() ? now_ms + options_.unmatched_ttl_ms : 0;
    join(put, patterns);
    const std::size_t max = patterns.empty() ? options_.unmatched_max : options_.matched_max;
    while (queue_of(put).count > std::max<std::size_t>(max, 1)) {
        drop(*queue_of(put).names.first());
    }
    return find(id, now_ms);
}

void PatternNames::join(Name& name, std::span<const std::uint32_t> patterns) {
    if (!patterns.empty()) {
        const auto [at, made] =
            combinations_.try_emplace(std::vector(patterns.begin(), patterns.end()));
        name.combination = &*at;
        at->second.names.push_back(name);
        for (const std::uint32_t pattern : made ? patterns : std::span<const std::uint32_t>()) {
            by_pattern_[pattern].insert(&*at);
        }
    }
    Queue& queue = queue_of(name);
    queue.names.push_back(name);
    queue.last = &name;
    ++queue.count;
}

void PatternNames::leave(Name& name) {
    Queue& queue = queue_of(name);
    if (queue.last == &name) {
        queue.last = name.age.previous;
    }
    if (queue.unchecked == &name) {
        queue.unchecked = name.age.previous;
    }
    queue.names.remove(name);
    --queue.count;
    Combinations::value_type* const combination = std::exchange(name.combination, nullptr);
    if (combination == nullptr) {
        return;
    }
    combination->second.names.remove(name);
    if (combination->second.names.empty() && !combination->second.outdated) {
        unlist(*combination);
    }
}

PatternNames::Combinations::node_type PatternNames::unlist(Combinations::value_type& combination) {
    for (const std::uint32_t pattern : combination.first) {
        const auto with = by_pattern_.find(pattern);
        with->second.erase(&combination);
        if (with->second.empty()) {
            by_pattern_.erase(with);
        }
    }
    return combinations_.extract(combinations_.find(combination.first));
}

void PatternNames::drop(const Name& name) {
    const AgentId id = name.id;
    const auto found = by_id_.find(id);
    leave(*found->second);
    by_id_.erase(found);
    forgotten_.push_back(id);
}

bool PatternNames::forget(const AgentId& id) {
    const auto found = by_id_.find(id);
    if (found == by_id_.end()) {
        return false;
    }
    drop(*found->second);
    return true;
}

void PatternNames::pattern_gone(std::uint32_t pattern) {
    for (auto with = by_pattern_.find(pattern); with != by_pattern_.end();
         with = by_pattern_.find(pattern)) {
        Combinations::value_type& combination = **with->second.begin();
        combination.second.outdated = true;
        outdated_.push_back(unlist(combination));
    }
    drop_outdated();
}

void PatternNames::drop_outdated() {
    for (std::size_t left = kSlice; left > 0 && !outdated_.empty(); --left) {
        if (const Name* const name = outdated_.front().mapped().names.first(); name != nullptr) {
            drop(*name);
        } else {
            outdated_.pop_front();
        }
    }
}

// A pass ends before the next one begins, so that old names are reached however often patterns
// come.
void PatternNames::check_some(const Holds& holds) {
    if (!is_checking() && std::exchange(check_again_, false)) {
        matched_.unchecked = matched_.last;
        unmatched_.unchecked = unmatched_.last;
    }
    for (std::size_t left = kSlice; left > 0 && is_checking(); --left) {
        Queue& queue = unmatched_.unchecked != nullptr ? unmatched_ : matched_;
        const Name& name = *std::exchange(queue.unchecked, queue.unchecked->age.previous);
        const auto patterns = name.combination == nullptr ? std::span<const std::uint32_t>()
                                                          : std::span(name.combination->first);
        if (!holds(name.text, patterns)) {
            drop(name);
        }
    }
}

void PatternNames::expire(std::uint64_t now_ms, std::size_t budget) {
    for (; budget > 0 && !unmatched_.names.empty(); --budget) {
        const Name& oldest = *unmatched_.names.first();
        if (oldest.until_ms > now_ms) {
            return;
        }
        drop(oldest);
    }
}

std::vector<AgentId> PatternNames::take_forgotten() {
    std::vector<AgentId> gone = std::exchange(forgotten_, {});
    std::sort(gone.begin(), gone.end());
    gone.erase(std::unique(gone.begin(), gone.end()), gone.end());
    std::erase_if(gone, [this](const AgentId& id) { return by_id_.contains(id); });
    return gone;
}

NameBatch PatternNames::names() const {
    NameBatch batch;
    batch.sequence = sequence_;
    batch.ids.reserve(by_id_.size());
    batch.lengths.reserve(by_id_.size());
    batch.text.reserve(by_id_.size() * 32);
    visit_since(0, [&batch](const AgentId& id, std::string_view text) {
        batch.ids.push_back(id);
        batch.lengths.push_back(static_cast<std::uint8_t>(text.size()));
        batch.text += text;
    });
    return batch;
}

}  // namespace posthaste::routing
