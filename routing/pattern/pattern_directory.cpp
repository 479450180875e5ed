// SPDX-License-Identifier: BSD-3-Clause
#include "routing/pattern/pattern_directory.h"

#include <algorithm>
#include <utility>

namespace posthaste::routing {

PatternJobDone run_pattern_job(PatternJob job) {
    PatternJobDone done{
        build_patterns(std::move(job.build)), {}, job.names.sequence, job.has_all_names};
    if (!done.built.database.has_value()) {
        return done;
    }
    const PatternDatabase& database = **done.built.database;
    PatternScratch scratch;
    const bool fits = job.names.ids.empty() || scratch.fit(database);
    std::string_view text = job.names.text;
    for (std::size_t i = 0; i < job.names.ids.size(); ++i) {
        const std::string_view name = text.substr(0, job.names.lengths[i]);
        text.remove_prefix(name.size());
        if (!fits || added_matches(database, done.built.build.members, name, scratch)) {
            done.affected.push_back(job.names.ids[i]);
        }
    }
    return done;
}

bool PatternDirectory::remove(std::uint32_t number) {
    names_.pattern_gone(number);
    const bool was_in_table = table_.remove(number);
    follow_globs();
    return was_in_table;
}

std::optional<PatternJob> PatternDirectory::next_job(std::uint64_t now_ms) {
    auto build = table_.next_build(now_ms);
    if (!build) {
        return std::nullopt;
    }
    PatternJob job{std::move(*build), {}};
    job.has_all_names = !job.build.adds() || !has_many_names();
    if (job.build.adds() && job.has_all_names) {
        job.names = names_.names();
    }
    return job;
}

std::string PatternDirectory::finish(PatternJobDone done) {
    PatternTable::Adopted adopted = table_.adopt(std::move(done.built));
    if (adopted.database == 0) {
        return std::move(adopted.failure);
    }
    if (!done.had_all_names || has_many_names()) {
        names_.check_all();
        return {};
    }
    std::vector<AgentId> affected = std::move(done.affected);
    names_.visit_since(done.sequence, [&](const AgentId& id, std::string_view name) {
        if (table_.added_match(adopted, name)) {
            affected.push_back(id);
        }
    });
    for (const AgentId& id : affected) {
        names_.forget(id);
    }
    return {};
}

void PatternDirectory::expire(std::uint64_t now_ms, std::size_t budget) {
    names_.expire(now_ms, budget);
    names_.drop_outdated();
    names_.check_some([this](std::string_view name, std::span<const std::uint32_t> cached) {
        return std::ranges::equal(match(name), cached);
    });
}

PatternNames::Found PatternDirectory::look_up(const AgentId& id,
                                              std::string_view name,
                                              std::uint64_t now_ms) {
    const PatternNames::Found known = names_.find(id, now_ms);
    if (known.known) {
        return known;
    }
    return names_.put(id, name, match(name), now_ms);
}

}  // namespace posthaste::routing
