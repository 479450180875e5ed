// SPDX-License-Identifier: BSD-3-Clause
// CapabilityIndex: names that match patterns.
#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "routing/capability/capability_name.h"
#include "routing/rib/capability_index.h"

namespace posthaste::routing {

namespace {

std::size_t rows_in(std::span<const ProviderSet* const> parts) noexcept {
    std::size_t rows = 0;
    for (const ProviderSet* const part : parts) {
        rows += part->providers().size();
    }
    return rows;
}

}  // namespace

std::vector<std::uint32_t> CapabilityIndex::with_providers(
    std::span<const std::uint32_t> patterns) const {
    std::vector<std::uint32_t> kept(patterns.begin(), patterns.end());
    std::sort(kept.begin(), kept.end());
    std::erase_if(kept, [this](std::uint32_t pattern) { return set_of(pattern) == 0; });
    return kept;
}

bool CapabilityIndex::put_matched(const AgentId& id,
                                  std::span<const std::uint32_t> patterns,
                                  std::uint32_t version) {
    if (is_offered(names_.find(id))) {
        return false;
    }
    std::vector<std::uint32_t> wanted = with_providers(patterns);
    const std::uint32_t number = wanted.empty() ? 0 : match_of(std::move(wanted));
    if (number == 0) {
        return false;
    }
    matches_[number - 1].names.insert(id);
    if (!put_capability(fib_, id, matches_[number - 1].feed.set, 0, version)) {
        if (const auto held = matched_.find(id); held == matched_.end() || held->second != number) {
            leave(number, id);
        }
        return false;
    }
    const std::uint32_t before = std::exchange(matched_[id], number);
    if (before != number) {
        leave(before, id);
    }
    return true;
}

bool CapabilityIndex::put_unmatched(const AgentId& id,
                                    std::uint32_t until_ms,
                                    std::uint32_t version) {
    if (is_offered(names_.find(id)) ||
        !put_capability(fib_, id, 0, until_ms == 0 ? 1 : until_ms, version)) {
        return false;
    }
    leave(std::exchange(matched_[id], 0U), id);
    return true;
}

void CapabilityIndex::forget(const AgentId& id) {
    const auto held = matched_.find(id);
    if (held == matched_.end()) {
        return;
    }
    const auto [name, match] = *held;  // copies, since `id` may refer to the map
    fib_.remove(capability_key(name));
    matched_.erase(held);
    leave(match, name);
}

std::size_t CapabilityIndex::match_offered(std::uint32_t offer) {
    if (!matcher_) {
        return 0;
    }
    Place& at = place(offer);
    std::vector<std::uint32_t> wanted = with_providers(matcher_(names_.at(offer).text));
    const std::size_t patterns = wanted.size();
    const std::uint64_t published = counts_.published;
    const std::uint16_t tenant = names_.at(offer).user.tenant;
    const bool has_room = patterns <= 1 || has_room_for_union(wanted, tenant);
    const std::uint32_t number = patterns == 0 || !has_room ? 0 : match_of(std::move(wanted));
    std::uint32_t set = 0;
    if (number != 0) {
        Match& match = matches_[number - 1];
        match.offers.insert(offer);
        set = match.feed.set;
        if (patterns > 1 && !match.payer) {
            match.payer = tenant;
            count_rows(match, rows_in(parts_of(match.patterns)));
        }
    } else if (!has_room) {
        lacks_rows_ = true;
    } else if (patterns != 0) {
        match_again();  // a set becomes free after the next grace period
    }
    sets_.set_listeners(at.feed.set, set, patterns > (number == 0 ? 0 : kPatternMatchesMax));
    if (number != at.match) {
        leave(std::exchange(at.match, number), offer);
    }
    const bool has_made_union = counts_.published != published;
    return patterns + (has_made_union ? ProviderUpdates::kWorkPerChange +
                                            std::min(sets_.read(set)->providers().size(),
                                                     ProviderUpdates::kStepChangesMax)
                                      : 0);
}

bool CapabilityIndex::has_room_for_union(const std::vector<std::uint32_t>& patterns,
                                         std::uint16_t tenant) {
    const auto known = match_numbers_.find(patterns);
    const bool is_counted = known != match_numbers_.end() && matches_[known->second - 1].payer;
    return union_rows_.has_room(
        tenant, is_counted ? 0 : rows_in(parts_of(patterns)), options_.union_rows_max);
}

// A review takes unions from a tenant that has outgrown its share, or gives out the room that is
// free again.
void CapabilityIndex::count_rows(Match& match, std::size_t rows) {
    if (!match.payer || rows == match.rows) {
        return;
    }
    const std::size_t before = std::exchange(match.rows, rows);
    union_rows_.change(*match.payer, before, rows);
    if (rows < before ? std::exchange(lacks_rows_, false)
                      : !union_rows_.has_room(*match.payer, 0, options_.union_rows_max)) {
        match_again();
    }
}

// A pass ends before the next one begins, so that each name is reached however often patterns come.
void CapabilityIndex::review_offered(std::size_t work_max) {
    if (unreviewed_ == 0 && std::exchange(reviews_again_, false)) {
        unreviewed_ = static_cast<std::uint32_t>(places_.size());
    }
    for (std::size_t work = 0; unreviewed_ > 0 && work < work_max; --unreviewed_) {
        work += 1 + (place(unreviewed_).in_fib ? match_offered(unreviewed_) : 0);
    }
}

// Finds or creates the match of exactly these patterns. 0: no free set.
std::uint32_t CapabilityIndex::match_of(std::vector<std::uint32_t> patterns) {
    const auto [held, added] = match_numbers_.try_emplace(std::move(patterns), 0);
    if (!added) {
        return held->second;
    }
    const bool alone = held->first.size() == 1;
    const std::uint32_t set = alone ? set_of(held->first.front()) : sets_.take_number();
    if (set == 0) {
        match_numbers_.erase(held);
        return 0;
    }
    if (free_matches_.empty()) {
        matches_.emplace_back();
        free_matches_.push_back(static_cast<std::uint32_t>(matches_.size()));
    }
    held->second = free_matches_.back();
    free_matches_.pop_back();
    Match& match = matches_[held->second - 1];
    match.patterns = held->first;
    match.feed.set = set;
    match.owns_set = !alone;
    for (const std::uint32_t pattern : match.patterns) {
        place(pattern).matches.push_back(held->second);
    }
    if (!alone) {
        sets_.set_of_patterns(set, match.patterns.size() > kPatternMatchesMax);
        sets_.publish(set, match.parts.start(parts_of(match.patterns)));
        ++counts_.published;
        // One step completes the union, unless several of its parts are large.
        step_union(held->second, executor_, 0);
    }
    return held->second;
}

std::vector<const ProviderSet*> CapabilityIndex::parts_of(
    std::vector<std::uint32_t> patterns) const {
    keep_shares(patterns, kPatternMatchesMax, [this](std::uint32_t pattern) {
        return names_.at(pattern).user.tenant;
    });
    std::vector<const ProviderSet*> parts;
    parts.reserve(patterns.size());
    for (const std::uint32_t pattern : patterns) {
        parts.push_back(providers_of(pattern));
    }
    std::erase(parts, nullptr);
    return parts;
}

void CapabilityIndex::tell_unions(const Place& at,
                                  std::vector<ProviderChange> changes,
                                  std::uint64_t now_ms) {
    if (at.matches.empty() || changes.empty()) {
        return;
    }
    const auto shared = std::make_shared<const std::vector<ProviderChange>>(std::move(changes));
    for (const std::uint32_t number : at.matches) {
        if (matches_[number - 1].owns_set) {
            matches_[number - 1].parts.note(shared);
            note_change(kOfMatch + number, now_ms);
        }
    }
}

CapabilityIndex::Cost CapabilityIndex::step_union(std::uint32_t match_number,
                                                  const MergeExecutor& executor,
                                                  std::uint64_t now_ms) {
    Match& match = matches_[match_number - 1];
    Feed& feed = match.feed;
    Cost cost;
    if (!match.owns_set || sets_.read(feed.set) == nullptr) {
        return cost;  // the match that was queued is gone
    }
    const std::vector<const ProviderSet*> parts = parts_of(match.patterns);
    count_rows(match, rows_in(parts));
    // A union that has fallen far behind starts again, so that its backlog is bounded.
    const std::size_t rows = sets_.read(feed.set)->providers().size() + rows_in(parts);
    if (match.parts.backlog() > 2 * rows + ProviderUpdates::kLayerRowsMax) {
        feed.updates = {};
        sets_.publish(feed.set, match.parts.start(parts));
    }
    const ProviderUnion::SlotOf slot_of = [this](const AgentId& agent) {
        const FibEntry* const entry = fib_.find(agent);
        return entry == nullptr ? std::nullopt : std::optional(entry->agent_slot);
    };
    do {
        const std::size_t lookups = match.parts.feed(parts, slot_of, feed.updates);
        cost.work += lookups;
        cost.copied += lookups;
    } while (!executor && match.parts.backlog() > 0);
    ProviderUpdates::Step made = feed.updates.step(sets_.read(feed.set), executor);
    cost.add(made);
    if (made.set != nullptr) {
        sets_.publish(feed.set, std::move(made.set));
        ++counts_.published;
        feed.published_at_ms = match.parts.backlog() > 0 ? 0 : now_ms;  // 0: due at once
    }
    if (match.parts.backlog() == 0 && feed.updates.is_current()) {
        feed.changed_at_ms = now_ms;
    }
    if (match.parts.backlog() > 0 || feed.updates.has_work()) {
        wait_again(kOfMatch + match_number);
    }
    return cost;
}

// Removes a name from its match, and the match with its last name. 0: no match.
void CapabilityIndex::leave(std::uint32_t match_number, const AgentId& id) {
    if (match_number != 0) {
        matches_[match_number - 1].names.erase(id);
        delete_if_unused(match_number);
    }
}

void CapabilityIndex::leave(std::uint32_t match_number, std::uint32_t offer) {
    if (match_number != 0) {
        matches_[match_number - 1].offers.erase(offer);
        delete_if_unused(match_number);
    }
}

void CapabilityIndex::delete_if_unused(std::uint32_t match_number) {
    Match& match = matches_[match_number - 1];
    if (!match.names.empty() || !match.offers.empty()) {
        return;
    }
    for (const std::uint32_t pattern : match.patterns) {
        std::erase(place(pattern).matches, match_number);
    }
    if (!match.dissolves) {
        match_numbers_.erase(match.patterns);
    }
    if (match.owns_set) {
        sets_.give_back(match.feed.set);
    }
    count_rows(match, 0);
    const bool queued = match.feed.waits;
    match = Match{};
    match.feed.waits = queued;
    free_matches_.push_back(match_number);
}

// The pattern has no providers any more, so the names of the match must be matched again. Until
// forget_dissolved() has removed them, they have the providers of the other patterns.
bool CapabilityIndex::dissolve(std::uint32_t match_number, std::uint32_t pattern) {
    Match& match = matches_[match_number - 1];
    if (!std::exchange(match.dissolves, true)) {
        match_numbers_.erase(match.patterns);
        dissolving_.push_back(match_number);
    }
    std::erase(match.patterns, pattern);
    return !std::exchange(match.owns_set, true);
}

void CapabilityIndex::forget_dissolved(std::size_t most) {
    for (; most > 0 && !dissolving_.empty(); --most) {
        const Match& match = matches_[dissolving_.front() - 1];
        if (match.dissolves && match.names.empty()) {
            most -= std::min(most - 1, match_offered(*match.offers.begin()));
        } else if (match.dissolves) {
            forget(*match.names.begin());
        } else {
            dissolving_.pop_front();  // its last name is gone
        }
    }
}

}  // namespace posthaste::routing
