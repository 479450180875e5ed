// SPDX-License-Identifier: BSD-3-Clause
// PatternDirectory: finds the registered patterns that match a name, and caches the result.
//
// Control thread only. A pure state machine: time is an argument. It combines PatternTable and
// PatternNames. When a pattern is added or removed, exactly the cached names that it matches are
// discarded; in a large cache that takes several calls of expire(). Jobs compile regular
// expressions:
//
// next_job() -> run_pattern_job(), on the builder thread -> finish()
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "routing/pattern/pattern_names.h"
#include "routing/pattern/pattern_table.h"

namespace posthaste::routing {

struct PatternJob {
    PatternBuild build;
    NameBatch names;
    bool has_all_names = true;  // false: there are too many to copy them
};

struct PatternJobDone {
    PatternBuilt built;
    std::vector<AgentId> affected;  // cached names that the new patterns match
    std::uint64_t sequence = 0;     // sequence number of the batch of names
    bool had_all_names = true;
};

[[nodiscard]] PatternJobDone run_pattern_job(PatternJob job);

class PatternDirectory {
  public:
    // A job gets a copy of so many cached names. More are matched again in slices, after the job.
    static constexpr std::size_t kNamesInJobMax = 4'096;

    PatternDirectory(const PatternTableOptions& table,
                     const PatternNamesOptions& names,
                     const KeyHash::Key& key = KeyHash::random_key())
        : table_(table), names_(names, key) {}

    // See PatternTable::refuse().
    [[nodiscard]] std::optional<std::string> refuse(std::uint64_t expected) const {
        return table_.refuse(expected);
    }

    void add(std::uint32_t number,
             ReadPattern pattern,
             std::uint64_t now_ms,
             std::uint16_t tenant = 0) {
        table_.add(number, std::move(pattern), now_ms, tenant);
        follow_globs();
    }

    // False: the pattern was not in the table.
    bool remove(std::uint32_t number);

    [[nodiscard]] std::optional<PatternJob> next_job(std::uint64_t now_ms);

    [[nodiscard]] std::optional<std::uint64_t> next_due_ms() const {
        return names_.is_behind() ? std::optional<std::uint64_t>(0) : table_.next_due_ms();
    }

    // Returns the error if the job failed. The new patterns then match nothing yet.
    std::string finish(PatternJobDone done);

    // The patterns that match the name, from the cache or by matching; the result is cached. If
    // there is none, until_ms is later than now. Valid until the next call.
    [[nodiscard]] PatternNames::Found look_up(const AgentId& id,
                                              std::string_view name,
                                              std::uint64_t now_ms);

    // The same without the cache. Both list one pattern beyond kPatternMatchesMax, if there is one.
    [[nodiscard]] std::span<const std::uint32_t> match(std::string_view name) {
        return std::span(matches_).first(table_.match(name, matches_).count);
    }

    // Removes expired names from the cache, at most `budget`, and a slice of those whose patterns
    // have changed.
    void expire(std::uint64_t now_ms, std::size_t budget);

    // Names whose results are no longer valid, each once, without those looked up again since.
    [[nodiscard]] std::vector<AgentId> take_forgotten() { return names_.take_forgotten(); }

    [[nodiscard]] const PatternTable& table() const noexcept { return table_; }

    [[nodiscard]] const PatternNames& names() const noexcept { return names_; }

    void set_options(const PatternTableOptions& table, const PatternNamesOptions& names) {
        table_.set_options(table);
        names_.set_options(names);
        follow_globs();
    }

  private:
    [[nodiscard]] bool has_many_names() const noexcept {
        return names_.matched() + names_.unmatched() > kNamesInJobMax;
    }

    // A new glob may match cached names.
    void follow_globs() noexcept {
        if (globs_seen_ != table_.counts().globs) {
            globs_seen_ = table_.counts().globs;
            names_.check_all();
        }
    }

    PatternTable table_;
    PatternNames names_;
    std::uint64_t globs_seen_ = 0;
    std::array<std::uint32_t, kPatternMatchesMax + 1> matches_{};
};

}  // namespace posthaste::routing
