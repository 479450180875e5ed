// SPDX-License-Identifier: BSD-3-Clause
#include "routing/rib/capability_index.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "routing/capability/capability_name.h"

namespace posthaste::routing {

namespace {

// A set that was not published for so long has its next few changes published before all others.
constexpr std::uint64_t kSetIsQuietMs = 1'000;
constexpr std::size_t kPromptChangesMax = 16;
constexpr std::size_t kNamesDissolvedPerTurn = 1'024;
constexpr std::size_t kNamesReviewedPerTurn = 512;

bool is_slow(const ProviderSet& set, const CapabilityIndexOptions& options) noexcept {
    constexpr std::uint32_t kLargeSet = 256;  // providers
    constexpr std::uint32_t kPromptMs = 100;
    return set.totals().count >= kLargeSet || options.publish_ms > kPromptMs;
}

bool leads_to_set(const Fib& fib, const AgentId& id, std::uint32_t set) {
    const FibEntry* const entry = fib.find(capability_key(id));
    return entry != nullptr && entry->provider_set() == set;
}

}  // namespace

CapabilityIndex::CapabilityIndex(OfferNames& names,
                                 ProviderSets& sets,
                                 Fib& fib,
                                 const CapabilityIndexOptions& options)
    : names_(names), sets_(sets), fib_(fib), options_(options) {}

CapabilityIndex::Place& CapabilityIndex::place(std::uint32_t offer) {
    if (offer > places_.size()) {
        places_.resize(offer);
    }
    return places_[offer - 1];
}

std::uint32_t CapabilityIndex::set_of(std::uint32_t offer) const noexcept {
    return offer == 0 || offer > places_.size() ? 0 : places_[offer - 1].feed.set;
}

const ProviderSet* CapabilityIndex::providers_of(std::uint32_t offer) const noexcept {
    return sets_.read(set_of(offer));
}

bool CapabilityIndex::has_published(std::uint32_t offer, std::uint64_t until_ms) const noexcept {
    if (offer == 0 || offer > places_.size()) {
        return true;
    }
    const auto& [feed, in_fib, own_match, unions] = places_[offer - 1];
    const auto waits = [this](std::uint32_t match) { return matches_[match - 1].feed.waits; };
    return (!feed.waits || feed.changed_at_ms > until_ms) && std::ranges::none_of(unions, waits);
}

bool CapabilityIndex::has_published_all(std::uint64_t until_ms, bool with_slow) const noexcept {
    const auto is_published = [&](std::uint32_t queued) {
        const bool is_shown_name = queued < kOfMatch && places_[queued - 1].in_fib;
        return feed_of(queued).changed_at_ms > until_ms ||
               (!with_slow && is_shown_name && is_slow(*providers_of(queued), options_));
    };
    return (!is_matching_again() || reviewed_ms_ > until_ms) &&
           std::ranges::all_of(prompt_, is_published) && std::ranges::all_of(due_, is_published);
}

void CapabilityIndex::apply(const OfferChange& change, std::uint64_t now_ms) {
    ++counts_.changes;
    Feed& feed = place(change.number).feed;
    pace_.note_change(feed.set == 0 && !feed.waits);
    feed.updates.add({.remove = change.remove, .provider = change.provider});
    note_change(change.number, now_ms);
}

void CapabilityIndex::note_change(std::uint32_t queued, std::uint64_t now_ms) {
    Feed& feed = feed_of(queued);
    if (feed.waits) {
        return;
    }
    feed.waits = true;
    feed.changed_at_ms = now_ms;
    const bool quiet = feed.published_at_ms == 0 ||
                       (now_ms >= feed.published_at_ms + kSetIsQuietMs && is_due(feed, now_ms));
    (quiet ? prompt_ : due_).push_back(queued);
}

void CapabilityIndex::wait_again(std::uint32_t queued) {
    if (!std::exchange(feed_of(queued).waits, true)) {
        due_.push_back(queued);
    }
}

// Due at once if the last publication was long ago, so that single changes are not delayed. Also if
// as many changes wait as one step takes.
bool CapabilityIndex::is_due(const Feed& feed, std::uint64_t now_ms) const noexcept {
    return feed.published_at_ms == 0 || now_ms >= feed.published_at_ms + options_.publish_ms ||
           feed.updates.waiting() >= ProviderUpdates::kStepChangesMax;
}

std::optional<std::uint64_t> CapabilityIndex::next_due_ms() const {
    if (!prompt_.empty() || !dissolving_.empty() || is_matching_again() ||
        (!due_.empty() && due_.front() >= kOfMatch)) {
        return 0;
    }
    if (due_.empty()) {
        return std::nullopt;
    }
    const Feed& first = places_[due_.front() - 1].feed;
    return first.published_at_ms == 0 ? first.changed_at_ms
                                      : first.published_at_ms + options_.publish_ms;
}

void CapabilityIndex::publish(std::uint64_t now_ms, std::uint32_t version) {
    constexpr std::size_t kPassedMax = 4'096;
    pace_.begin_turn(now_ms, options_.providers_per_turn);
    publish_due(now_ms, version, kPassedMax);
    forget_dissolved(kNamesDissolvedPerTurn);
    if (unreviewed_ == 0) {
        reviewed_ms_ = std::exchange(review_began_ms_, now_ms);
    }
    review_offered(kNamesReviewedPerTurn);
}

void CapabilityIndex::publish_more(std::uint64_t now_ms, std::uint32_t version) {
    constexpr std::size_t kPassedMax = 8;
    publish_due(now_ms, version, kPassedMax);
}

void CapabilityIndex::publish_due(std::uint64_t now_ms,
                                  std::uint32_t version,
                                  std::size_t passed_max) {
    sets_.reclaim();
    std::size_t work = 0;
    const auto may_go_on = [&] {
        return work < options_.providers_per_turn && sets_.retired_count() < options_.retired_max;
    };
    // A step may add the unions of its set to either queue.
    for (; !prompt_.empty(); prompt_.pop_front()) {
        const std::uint32_t queued = prompt_.front();
        if (may_go_on() && pace_.allows_prompt_step() &&
            feed_of(queued).updates.waiting() <= kPromptChangesMax) {
            const Cost cost = step(queued, executor_, now_ms, version);
            pace_.spend_on_prompt(cost.work);
            work += cost.work;
        } else {
            due_.push_back(queued);
        }
    }
    // `passed` counts the sets that went to the end of the queue again.
    for (std::size_t passed = 0; passed < std::min(due_.size(), passed_max);) {
        if (!may_go_on() || !pace_.allows_step()) {
            ++counts_.delayed;
            return;
        }
        const std::uint32_t queued = due_.front();
        due_.pop_front();
        if (is_due(feed_of(queued), now_ms)) {
            const Cost cost = step(queued, executor_, now_ms, version);
            if (cost.work > Cost{}.work) {  // waiting for a merge is free
                pace_.spend(cost.work, cost.copied);
            }
            work += cost.work;
        } else {
            due_.push_back(queued);
        }
        passed += feed_of(queued).waits ? 1 : 0;
    }
}

// Offers come first, since their steps give work to unions. An offer that finds no free set or no
// room in the Fib stays in the queue.
void CapabilityIndex::publish_all(std::uint64_t now_ms, std::uint32_t version) {
    for (const bool unions : {false, true}) {
        due_.insert(due_.end(), prompt_.begin(), prompt_.end());
        prompt_.clear();
        for (const std::uint32_t queued : std::exchange(due_, {})) {
            if ((queued >= kOfMatch) == unions) {
                step(queued, {}, now_ms, version);
                sets_.reclaim();
            } else {
                due_.push_back(queued);
            }
        }
    }
    forget_dissolved(std::numeric_limits<std::size_t>::max());
    review_offered(std::numeric_limits<std::size_t>::max());
}

// For a set that was taken from a queue. It queues the set again if work is left.
CapabilityIndex::Cost CapabilityIndex::step(std::uint32_t queued,
                                            const MergeExecutor& executor,
                                            std::uint64_t now_ms,
                                            std::uint32_t version) {
    feed_of(queued).waits = false;
    return queued >= kOfMatch ? step_union(queued - kOfMatch, executor, now_ms)
                              : step_offer(queued, executor, now_ms, version);
}

CapabilityIndex::Cost CapabilityIndex::step_offer(std::uint32_t offer,
                                                  const MergeExecutor& executor,
                                                  std::uint64_t now_ms,
                                                  std::uint32_t version) {
    Place& at = places_[offer - 1];
    Feed& feed = at.feed;
    Cost cost;
    if (feed.set == 0) {
        feed.set = sets_.take_number();
        if (feed.set == 0) {
            wait_again(offer);  // a number becomes free after the next grace period
            return cost;
        }
        if (names_.at(offer).kind != OfferKind::name) {
            sets_.set_of_patterns(feed.set, false);
            match_again();  // it may have been compiled already
        }
    }
    ProviderUpdates::Step made = feed.updates.step(sets_.read(feed.set), executor);
    cost.add(made);
    if (made.set != nullptr) {
        const bool shows_changes = !made.shown.empty();
        tell_unions(at, std::move(made.shown), now_ms);
        cost.work += at.matches.size();
        if (made.set->providers().empty() && !feed.updates.has_work()) {
            hide(offer, at);
            return cost;
        }
        sets_.publish(feed.set, std::move(made.set));
        ++counts_.published;
        if (shows_changes) {
            feed.published_at_ms = now_ms;
            counts_.lag_ms_worst = std::max(counts_.lag_ms_worst, now_ms - feed.changed_at_ms);
        }
    }
    if (!at.in_fib && names_.at(offer).kind == OfferKind::name) {
        cost.work += match_offered(offer);  // before show(), so that patterns miss no frame
    }
    const bool shown = sets_.read(feed.set) != nullptr && show(offer, at, version);
    if (shown && feed.updates.is_current()) {
        feed.changed_at_ms = now_ms;
    }
    if (!shown || feed.updates.has_work()) {
        wait_again(offer);
    }
    return cost;
}

// False: the Fib has no room at present. Reads the entry in the Fib instead of relying on `in_fib`,
// so that an error there lasts until the next change at most.
bool CapabilityIndex::show(std::uint32_t offer, Place& at, std::uint32_t version) {
    const OfferNames::Name& name = names_.at(offer);
    if (name.kind != OfferKind::name || (at.in_fib && leads_to_set(fib_, name.id, at.feed.set))) {
        return true;
    }
    const auto matched = matched_.find(name.id);
    if (!put_capability(fib_, name.id, at.feed.set, 0, version)) {
        return false;
    }
    at.in_fib = true;
    if (matched != matched_.end()) {
        const std::uint32_t match = matched->second;
        matched_.erase(matched);
        leave(match, name.id);
    }
    return true;
}

// Nobody offers the capability any more. Removes the Fib entry first, and then the set.
void CapabilityIndex::hide(std::uint32_t offer, Place& at) {
    const OfferNames::Name& name = names_.at(offer);
    if (at.in_fib) {
        fib_.remove(capability_key(name.id));
    }
    sets_.set_listeners(at.feed.set, 0, false);
    leave(std::exchange(at.match, 0U), offer);
    bool taken_over = false;
    for (const std::uint32_t match : at.matches) {
        taken_over = dissolve(match, offer) || taken_over;
    }
    if (taken_over) {
        sets_.publish(at.feed.set, nullptr);
    } else {
        sets_.give_back(at.feed.set);
    }
    at = Place{};
    names_.free(offer);
}

}  // namespace posthaste::routing
