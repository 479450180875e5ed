// SPDX-License-Identifier: BSD-3-Clause
// PatternTable: all registered patterns. Globs are in a GlobTree, and match at once. Regular
// expressions are in several compiled databases. Control thread only. A pure state machine: time is
// an argument.
//
// Several databases bound the time of a build: one build takes at most kBuildPatternsMax patterns
// with a total cost of kBuildCostMax. New patterns are compiled into a small database first, and
// are active after some milliseconds. While no new patterns wait, databases of similar size are
// merged in pairs, so that there are few. One build runs at a time:
//
// next_build() -> build_patterns(), on the builder thread -> adopt()
//
// A removed pattern stops matching at once. Its memory is freed by the next build of its database.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "routing/pattern/glob_tree.h"
#include "routing/pattern/pattern.h"
#include "routing/pattern/pattern_database.h"

namespace posthaste::routing {

struct PatternTableOptions {
    std::uint64_t bytes_max = 64U << 20;  // limit for the globs and all databases together
    std::uint32_t coalesce_ms = 5;        // delay from the first new pattern to the build
};

// A pattern in a database. The version tells it from other patterns that had the same number.
struct PatternMember {
    std::uint32_t number = 0;
    std::uint64_t version = 0;
    bool added = false;  // not yet in any database
    std::shared_ptr<const std::string> expression;
};

// Upper estimate of the pattern's memory; for a database, from measurements with random patterns.
[[nodiscard]] std::uint32_t expected_bytes(const ReadPattern& pattern) noexcept;

// Input of the builder thread. Shares only immutable texts with the table.
struct PatternBuild {
    std::vector<PatternMember> members;
    std::vector<std::uint64_t> replaces;  // serial numbers of the databases that it replaces
    std::size_t bytes_max = 0;

    [[nodiscard]] bool adds() const noexcept { return !members.empty() && members[0].added; }
};

struct PatternBuilt {
    PatternBuild build;
    PatternDatabase::Compiled database;
};

[[nodiscard]] PatternBuilt build_patterns(PatternBuild build);
// Whether one of the newly added patterns matches the name. Also true if there are too many matches
// to tell.
[[nodiscard]] bool added_matches(const PatternDatabase& database,
                                 std::span<const PatternMember> members,
                                 std::string_view name,
                                 PatternScratch& scratch) noexcept;

struct PatternTableCounts {
    std::uint64_t builds = 0;
    std::uint64_t merges = 0;  // builds that added no pattern
    std::uint64_t failures = 0;
    std::uint64_t globs = 0;       // that have begun to match
    std::uint64_t late_globs = 0;  // of these, after they had found no room
    std::uint64_t overflows = 0;   // lookups that found more than kPatternMatchesMax patterns
};

enum class PatternState : std::uint8_t { waiting, ready, failed };

class PatternTable {
  public:
    static constexpr std::size_t kBuildPatternsMax = 2'048;
    static constexpr std::uint64_t kBuildCostMax = 60'000;
    // Databases of at most this size are merged with new patterns at once.
    static constexpr std::size_t kQuickPatternsMax = 128;

    explicit PatternTable(const PatternTableOptions& options) : options_(options) {}

    PatternTable(const PatternTable&) = delete;
    PatternTable& operator=(const PatternTable&) = delete;

    // Why there is no memory for patterns with this expected size, or nullopt if there is.
    [[nodiscard]] std::optional<std::string> refuse(std::uint64_t expected) const;
    // The caller chooses the number, which must not be in use here.
    void add(std::uint32_t number,
             ReadPattern pattern,
             std::uint64_t now_ms,
             std::uint16_t tenant = 0);
    // False: the pattern was not in the table.
    bool remove(std::uint32_t number);

    [[nodiscard]] bool contains(std::uint32_t number) const { return entries_.contains(number); }

    // State of a pattern in the table. A pattern that cannot be compiled matches nothing. It is
    // tried again when another pattern is removed or the memory limit is raised.
    [[nodiscard]] PatternState state(std::uint32_t number) const;
    // Why the pattern cannot be compiled; empty if no error is known.
    [[nodiscard]] std::string_view failure(std::uint32_t number) const;

    // Number of patterns that cannot be compiled.
    [[nodiscard]] std::size_t failed() const noexcept { return failed_.size(); }

    // The next build, if one is due and none is running.
    [[nodiscard]] std::optional<PatternBuild> next_build(std::uint64_t now_ms);
    // When next_build() may have work; nullopt: not before the next change or adopt().
    [[nodiscard]] std::optional<std::uint64_t> next_due_ms() const;

    struct Adopted {
        std::uint64_t database = 0;  // serial number for added_match(); 0: no pattern was added
        std::vector<std::uint32_t> added;  // patterns that are active from now on
        std::string failure;               // empty: the build succeeded
    };

    // Every result of next_build() must be passed back here, with a failure if it could not be
    // built.
    Adopted adopt(PatternBuilt built);
    // Like added_matches(), for the build adopted last.
    [[nodiscard]] bool added_match(const Adopted& adopted, std::string_view name);

    // All patterns that match, ascending. If `numbers` is too short, their tenants share it.
    PatternDatabase::Matches match(std::string_view name, std::span<std::uint32_t> numbers);

    [[nodiscard]] std::size_t patterns() const noexcept { return entries_.size(); }

    // Patterns that match nothing yet, because they are in no database.
    [[nodiscard]] std::size_t waiting() const noexcept { return waiting_count_; }

    [[nodiscard]] std::size_t databases() const noexcept { return shards_.size(); }

    // Size of the globs and the databases, plus the expected size of the waiting patterns.
    [[nodiscard]] std::uint64_t bytes() const noexcept;

    [[nodiscard]] const PatternTableCounts& counts() const noexcept { return counts_; }

    void set_options(const PatternTableOptions& options);

  private:
    static constexpr std::uint64_t kWaits = 0;
    static constexpr std::uint64_t kCannotBeBuilt = ~std::uint64_t{0};
    static constexpr std::uint64_t kInGlobTree = kCannotBeBuilt - 1;

    struct Entry {
        std::uint64_t version = 0;
        std::uint64_t shard = kWaits;  // serial number of its database
        std::uint32_t cost = 0;
        std::uint32_t bytes = 0;  // expected size
        std::uint16_t tenant = 0;
        GlobTree::Leaf leaf = 0;
        std::shared_ptr<const std::string> expression{};  // null for a glob
        std::vector<GlobStep> steps{};                    // of a glob that is not in the tree
    };

    // A database and its members. A member's index is the number that the database reports.
    struct Shard {
        std::uint64_t serial = 0;
        std::unique_ptr<const PatternDatabase> database;
        std::vector<PatternMember> members;
        std::size_t live = 0;
        std::uint64_t cost = 0;  // of the live members
    };

    struct Waiting {
        std::uint32_t number;
        std::uint64_t version;
    };

    [[nodiscard]] Entry* live(const PatternMember& member);
    [[nodiscard]] PatternBuild build_of_waiting();
    [[nodiscard]] PatternBuild build_of_merge();
    void take_in(PatternBuild& build, Shard& shard);
    void sort_by_size();
    void drop_empty();
    void give_back(const PatternBuild& build, const PatternDatabase::Failure& failure);
    void wait_again(std::uint32_t number, std::uint64_t now_ms);
    // False: there is no room.
    bool add_glob(std::uint32_t number, Entry& entry);
    void retry_failed();

    PatternTableOptions options_;
    std::unordered_map<std::uint32_t, Entry> entries_;
    std::deque<Waiting> waiting_;  // may contain removed patterns
    std::size_t waiting_count_ = 0;
    std::uint64_t waiting_bytes_ = 0;
    std::uint64_t waits_since_ms_ = 0;
    std::map<std::uint32_t, std::string> failed_;  // by number: why it cannot be compiled
    GlobTree globs_;
    std::vector<Shard> shards_;
    PatternScratch scratch_;
    std::vector<std::uint32_t> places_;          // buffer of match(): results of one database
    std::vector<std::uint32_t> found_;           // buffer of match(): all results
    std::size_t build_max_ = kBuildPatternsMax;  // halved after a failed build
    bool building_ = false;
    bool merge_pays_ = false;  // something has changed since the last search for a merge
    // merges go first: there are many databases, and new patterns keep coming
    bool merge_first_ = false;
    std::uint64_t last_version_ = 0;
    std::uint64_t serials_ = 0;
    PatternTableCounts counts_;
};

}  // namespace posthaste::routing
