// SPDX-License-Identifier: BSD-3-Clause
// PatternNames: caches which patterns match a name, including names that no pattern matches.
//
// Control thread only. A pure state machine: time is an argument. Names come from frames, so
// matched and unmatched names have separate limits: a flood of unknown names displaces only
// unmatched names. The oldest entry is displaced first. Unmatched names also expire. Names that
// match the same patterns share one list of them. All operations are O(1), except removing a
// pattern.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "routing/base/agent_id.h"
#include "routing/base/growing_map.h"
#include "routing/base/intrusive_list.h"
#include "routing/lookup/key_hash.h"
#include "routing/lookup/keyed_id_hash.h"

namespace posthaste::routing {

struct PatternNamesOptions {
    std::uint32_t matched_max = 4'096;
    std::uint32_t unmatched_max = 4'096;
    std::uint32_t unmatched_ttl_ms = 2'000;
};

// Names in contiguous memory, to be handed to another thread.
struct NameBatch {
    std::vector<AgentId> ids;
    std::vector<std::uint8_t> lengths;
    std::string text;
    std::uint64_t sequence = 0;  // names with a higher sequence number are not included
};

class PatternNames {
  public:
    // Names that one call of pattern_gone(), drop_outdated() or check_some() handles at most.
    static constexpr std::size_t kSlice = 1'024;

    explicit PatternNames(const PatternNamesOptions& options,
                          const KeyHash::Key& key = KeyHash::random_key());
    ~PatternNames();
    PatternNames(const PatternNames&) = delete;
    PatternNames& operator=(const PatternNames&) = delete;

    struct Found {
        bool known = false;
        // empty: no pattern matches. Valid until the next change
        std::span<const std::uint32_t> patterns;
        std::uint64_t until_ms = 0;  // expiry, if no pattern matches
    };

    [[nodiscard]] Found find(const AgentId& id, std::uint64_t now_ms) const;

    // `patterns` must be ascending; empty: no pattern matches. Replaces an older result for the
    // name. A displaced name is reported by take_forgotten().
    Found put(const AgentId& id,
              std::string_view name,
              std::span<const std::uint32_t> patterns,
              std::uint64_t now_ms);
    // False: the name was not cached.
    bool forget(const AgentId& id);
    // From now on find() knows none of the names that the pattern matches. Removes a slice of them.
    void pattern_gone(std::uint32_t pattern);
    // Removes the next slice.
    void drop_outdated();

    // Whether the patterns that are cached for a name are still those that match it.
    using Holds = std::function<bool(std::string_view name, std::span<const std::uint32_t>)>;

    // Has check_some() look at all names that are cached now.
    void check_all() noexcept { check_again_ = true; }

    // Removes those of the next slice of names whose result does not hold.
    void check_some(const Holds& holds);

    // Whether drop_outdated() or check_some() has work.
    [[nodiscard]] bool is_behind() const noexcept {
        return !outdated_.empty() || check_again_ || is_checking();
    }

    // Removes expired unmatched names, at most `budget`.
    void expire(std::uint64_t now_ms, std::size_t budget);

    // Names removed since the last call and not cached again, each once.
    [[nodiscard]] std::vector<AgentId> take_forgotten();

    [[nodiscard]] NameBatch names() const;

    // Visits the names added since a batch was made, each once.
    template <typename Visit>
    void visit_since(std::uint64_t sequence, const Visit& visit) const {
        for (const Queue* const queue : {&matched_, &unmatched_}) {
            for (const Name* name = queue->last; name != nullptr && name->sequence > sequence;
                 name = name->age.previous) {
                visit(name->id, std::string_view(name->text));
            }
        }
    }

    [[nodiscard]] std::size_t matched() const noexcept { return matched_.count; }

    [[nodiscard]] std::size_t unmatched() const noexcept { return unmatched_.count; }

    // Number of different combinations of patterns that names match.
    [[nodiscard]] std::size_t combinations() const noexcept { return combinations_.size(); }

    void set_options(const PatternNamesOptions& options);

  private:
    struct Name;

    struct VectorHash {
        [[nodiscard]] std::size_t operator()(const std::vector<std::uint32_t>& v) const noexcept;
    };

    struct Combination;
    using Combinations = std::unordered_map<std::vector<std::uint32_t>, Combination, VectorHash>;

    struct Name {
        AgentId id;
        std::string text;
        Combinations::value_type* combination = nullptr;  // null: no pattern matches
        std::uint64_t sequence = 0;
        std::uint64_t until_ms = 0;  // expiry, if no pattern matches
        ListPlace<Name> age{};
        ListPlace<Name> sibling{};  // list of names with the same combination
    };

    struct Combination {
        IntrusiveList<Name, &Name::sibling> names;
        bool outdated = false;  // it is in outdated_
    };

    // Oldest first.
    struct Queue {
        IntrusiveList<Name, &Name::age> names;
        Name* last = nullptr;
        Name* unchecked = nullptr;  // check_some() goes from here to the oldest name
        std::size_t count = 0;
    };

    [[nodiscard]] Queue& queue_of(const Name& name) noexcept {
        return name.combination == nullptr ? unmatched_ : matched_;
    }

    [[nodiscard]] bool is_checking() const noexcept {
        return matched_.unchecked != nullptr || unmatched_.unchecked != nullptr;
    }

    // Takes a combination out of combinations_ and by_pattern_.
    Combinations::node_type unlist(Combinations::value_type& combination);
    void join(Name& name, std::span<const std::uint32_t> patterns);
    void leave(Name& name);
    void drop(const Name& name);

    PatternNamesOptions options_;
    GrowingMap<AgentId, std::unique_ptr<Name>, KeyedIdHash> by_id_;
    Queue matched_;
    Queue unmatched_;
    Combinations combinations_;
    // By pattern. The pointers stay valid, since the nodes of combinations_ do not move.
    std::unordered_map<std::uint32_t, std::unordered_set<Combinations::value_type*>> by_pattern_;
    std::deque<Combinations::node_type> outdated_;  // combinations that have lost a pattern
    bool check_again_ = false;
    std::vector<AgentId> forgotten_;
    std::uint64_t sequence_ = 0;
};

}  // namespace posthaste::routing
