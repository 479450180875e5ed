// SPDX-License-Identifier: BSD-3-Clause
// CapabilityIndex: builds the provider sets that lcores read, from the FibWriter's offers. Control
// thread only.
//
// Takes the changes of offers, makes new ProviderSets from them, and keeps a Fib entry for each
// capability name that has providers. Changes in quick succession are combined, and CapabilityPace
// bounds the work. Names that match only patterns are added by put_matched(). Offered names are
// matched too, for messages to all. Subscribers are kept like the providers of the name's
// topic_id(). Bounded by the number of sets, and by the free entries of the Fib.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "routing/base/growing_map.h"
#include "routing/capability/capability_name.h"
#include "routing/capability/offer.h"
#include "routing/capability/offer_names.h"
#include "routing/capability/pattern_shares.h"
#include "routing/capability/provider_set.h"
#include "routing/capability/provider_sets.h"
#include "routing/capability/provider_union.h"
#include "routing/capability/provider_updates.h"
#include "routing/lookup/fib.h"
#include "routing/lookup/key_hash.h"
#include "routing/lookup/keyed_id_hash.h"
#include "routing/rib/capability_pace.h"

namespace posthaste::routing {

struct CapabilityIndexOptions {
    // Changes of a set within this time are published together, unless there are very many.
    std::uint32_t publish_ms = 5;
    // The work of one turn, in providers copied. The step that exceeds it is completed.
    std::uint32_t providers_per_turn = 8'000;
    std::size_t retired_max = 1'024;           // sets that may wait for their grace period
    std::uint64_t union_rows_max = 1'000'000;  // see UnionRows
};

struct CapabilityCounts {
    std::uint64_t changes = 0;       // offers that were added, removed or changed
    std::uint64_t published = 0;     // sets made
    std::uint64_t delayed = 0;       // calls of publish() that left work to the next call
    std::uint64_t lag_ms_worst = 0;  // longest time from a change to its publication
};

// Writes the Fib entry that leads from a capability's id to its set. False: no room.
[[nodiscard]] inline bool put_capability(
    Fib& fib, const AgentId& id, std::uint32_t set, std::uint32_t until_ms, std::uint32_t version) {
    FibEntry entry;
    entry.agent = capability_key(id);
    entry.kind = RouteKind::capability;
    entry.version = version;
    entry.fresh_until_ms = until_ms;
    entry.set_provider_set(set);
    return fib.set(entry, 0);
}

class CapabilityIndex {
  public:
    // All arguments must outlive the index.
    CapabilityIndex(OfferNames& names,
                    ProviderSets& sets,
                    Fib& fib,
                    const CapabilityIndexOptions& options);
    CapabilityIndex(const CapabilityIndex&) = delete;
    CapabilityIndex& operator=(const CapabilityIndex&) = delete;

    // Large merges run there from now on, instead of within publish().
    void merge_by(MergeExecutor executor) { executor_ = std::move(executor); }

    // The Fib must have been changed already.
    void apply(const OfferChange& change, std::uint64_t now_ms);
    // Begins a turn, and publishes changes that are due. `version`: routing_table_version.
    void publish(std::uint64_t now_ms, std::uint32_t version);
    // The same within the turn, with what is left of its allowance.
    void publish_more(std::uint64_t now_ms, std::uint32_t version);
    // Publishes all waiting changes, due or not, however long that takes.
    void publish_all(std::uint64_t now_ms, std::uint32_t version);

    // When publish() next has work; nullopt: not before the next apply().
    [[nodiscard]] std::optional<std::uint64_t> next_due_ms() const;

    // The number of the offer's provider set; 0: no providers.
    [[nodiscard]] std::uint32_t set_of(std::uint32_t offer) const noexcept;
    [[nodiscard]] const ProviderSet* providers_of(std::uint32_t offer) const noexcept;

    // Whether the offer has unpublished changes.
    [[nodiscard]] bool is_changing(std::uint32_t offer) const noexcept {
        return offer != 0 && offer <= places_.size() && places_[offer - 1].feed.waits;
    }

    // Whether lcores see the offer's changes up to this time, also in the unions that contain it.
    [[nodiscard]] bool has_published(std::uint32_t offer, std::uint64_t until_ms) const noexcept;

    // The same for all offers. Linear in the number of waiting sets. Unless `with_slow`, it leaves
    // out names whose changes may wait long, because they have many providers or publish_ms is
    // high.
    [[nodiscard]] bool has_published_all(std::uint64_t until_ms, bool with_slow) const noexcept;

    // Whether the offer has providers, or will have. False for 0, and if only agents that may not
    // offer it do so. Patterns apply to such a name.
    [[nodiscard]] bool is_offered(std::uint32_t offer) const noexcept {
        return offer != 0 &&
               (!names_.at(offer).is_contested || set_of(offer) != 0 || is_changing(offer));
    }

    // --- names that match patterns only ---
    // Sends frames for this name to the providers of all given patterns (numbers of offers, at
    // least one). Names with the same patterns share a set. False, with nothing changed: no room,
    // or an agent offers this very name.
    [[nodiscard]] bool put_matched(const AgentId& id,
                                   std::span<const std::uint32_t> patterns,
                                   std::uint32_t version);
    // Marks the name as having no provider until this time. False: as above.
    [[nodiscard]] bool put_unmatched(const AgentId& id,
                                     std::uint32_t until_ms,
                                     std::uint32_t version);
    // Removes the entry made by put_matched() or put_unmatched(). Does nothing if the name is
    // offered by now. Not needed for names whose pattern is removed.
    void forget(const AgentId& id);

    // --- patterns beside an offered name, which get its messages to all ---
    // The patterns that match a name. Valid until the next call.
    using Matcher = std::function<std::span<const std::uint32_t>(std::string_view name)>;

    void match_by(Matcher matcher) { matcher_ = std::move(matcher); }

    // There are new patterns. The next turns match all offered names again.
    void match_again() noexcept { reviews_again_ = matcher_ != nullptr; }

    [[nodiscard]] bool is_matching_again() const noexcept {
        return unreviewed_ > 0 || reviews_again_;
    }

    void set_options(const CapabilityIndexOptions& options) noexcept {
        if (std::exchange(options_, options).union_rows_max != options.union_rows_max) {
            match_again();
        }
    }

    [[nodiscard]] const CapabilityCounts& counts() const noexcept { return counts_; }

    // Number of sets with unpublished changes, or with a merge that has not ended.
    [[nodiscard]] std::size_t waiting() const noexcept { return due_.size() + prompt_.size(); }

  private:
    // In the queues, a bit that marks the number of a match. Other numbers are those of offers.
    static constexpr std::uint32_t kOfMatch = 1U << 31;

    // A provider set and its changes.
    struct Feed {
        std::uint32_t set = 0;
        bool waits = false;                 // it is in a queue
        std::uint64_t changed_at_ms = 0;    // of the oldest waiting change
        std::uint64_t published_at_ms = 0;  // 0: never
        ProviderUpdates updates{};
    };

    // State of an offer, by its number.
    struct Place {
        Feed feed{};
        bool in_fib = false;
        std::uint32_t match = 0;  // of a name: number of the match of its patterns; 0: none
        std::vector<std::uint32_t> matches{};  // numbers of the matches_ that contain it
    };

    // Names that match the same patterns. With one pattern they use its provider set. With several
    // they have a set of their own, the union.
    struct Match {
        Feed feed{};
        std::vector<std::uint32_t> patterns{};  // numbers of offers, ascending
        bool owns_set = false;
        bool dissolves = false;  // it has lost a pattern, and its names are being removed
        ProviderUnion parts{};
        std::set<AgentId> names{};             // a tree, since it grows without a pause
        std::set<std::uint32_t> offers{};      // names that agents offer
        std::optional<std::uint16_t> payer{};  // of a union: the tenant of the first of them
        std::size_t rows = 0;                  // that count for the payer
    };

    // What a step has cost.
    struct Cost {
        std::size_t work = ProviderUpdates::kWorkPerChange;
        std::size_t copied = 0;  // part of the work

        void add(const ProviderUpdates::Step& step) noexcept {
            work += step.copied + ProviderUpdates::kWorkPerChange * step.applied;
            copied += step.copied;
        }
    };

    [[nodiscard]] Place& place(std::uint32_t offer);

    [[nodiscard]] auto& feed_of(this auto& self, std::uint32_t queued) noexcept {
        return queued >= kOfMatch ? self.matches_[queued - kOfMatch - 1].feed
                                  : self.places_[queued - 1].feed;
    }

    void note_change(std::uint32_t queued, std::uint64_t now_ms);
    void wait_again(std::uint32_t queued);
    [[nodiscard]] bool is_due(const Feed& feed, std::uint64_t now_ms) const noexcept;
    // Passes over at most `passed_max` sets that are not due.
    void publish_due(std::uint64_t now_ms, std::uint32_t version, std::size_t passed_max);
    Cost step(std::uint32_t queued,
              const MergeExecutor& executor,
              std::uint64_t now_ms,
              std::uint32_t version);
    Cost step_offer(std::uint32_t offer,
                    const MergeExecutor& executor,
                    std::uint64_t now_ms,
                    std::uint32_t version);
    Cost step_union(std::uint32_t match_number,
                    const MergeExecutor& executor,
                    std::uint64_t now_ms);
    void tell_unions(const Place& place, std::vector<ProviderChange> changes, std::uint64_t now_ms);
    [[nodiscard]] bool show(std::uint32_t offer, Place& place, std::uint32_t version);
    void hide(std::uint32_t offer, Place& place);
    [[nodiscard]] std::vector<const ProviderSet*> parts_of(
        std::vector<std::uint32_t> patterns) const;
    [[nodiscard]] bool has_room_for_union(const std::vector<std::uint32_t>& patterns,
                                          std::uint16_t tenant);
    void count_rows(Match& match, std::size_t rows);
    [[nodiscard]] std::uint32_t match_of(std::vector<std::uint32_t> patterns);
    [[nodiscard]] std::vector<std::uint32_t> with_providers(
        std::span<const std::uint32_t> patterns) const;
    // Returns its work.
    std::size_t match_offered(std::uint32_t offer);
    void review_offered(std::size_t work_max);
    void leave(std::uint32_t match_number, const AgentId& id);
    void leave(std::uint32_t match_number, std::uint32_t offer);
    void delete_if_unused(std::uint32_t match_number);
    // True: the match has taken over the pattern's provider set.
    [[nodiscard]] bool dissolve(std::uint32_t match_number, std::uint32_t pattern);
    void forget_dissolved(std::size_t most);

    OfferNames& names_;
    ProviderSets& sets_;
    Fib& fib_;
    CapabilityIndexOptions options_;
    MergeExecutor executor_;
    Matcher matcher_;
    std::uint32_t unreviewed_ = 0;  // review_offered() goes down from this offer
    bool reviews_again_ = false;
    std::uint64_t review_began_ms_ = 0;
    std::uint64_t reviewed_ms_ = 0;  // earlier calls of match_again() have taken effect
    UnionRows union_rows_;
    bool lacks_rows_ = false;  // a name waits for room in them
    CapabilityPace pace_;
    std::deque<Place> places_;
    std::deque<std::uint32_t> due_;         // sets with work to do, oldest change first
    std::deque<std::uint32_t> prompt_;      // sets whose first change in a long time has just come
    std::deque<Match> matches_;             // by number - 1
    std::deque<std::uint32_t> dissolving_;  // numbers of matches
    std::vector<std::uint32_t> free_matches_;
    std::map<std::vector<std::uint32_t>, std::uint32_t> match_numbers_;  // by their patterns
    // Names in the Fib that no agent offers. The value is the number of their match, 0: they match
    // nothing. Bounded by the name cache.
    GrowingMap<AgentId, std::uint32_t, KeyedIdHash> matched_{
        KeyedIdHash{KeyHash(KeyHash::random_key())}};
    CapabilityCounts counts_;
};

}  // namespace posthaste::routing
