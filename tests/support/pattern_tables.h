// SPDX-License-Identifier: BSD-3-Clause
// Fills a PatternTable and asks it.
#pragma once

#include <gtest/gtest.h>

#include <array>
#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "routing/pattern/pattern_table.h"

namespace posthaste::support {

using routing::PatternTable;

using Numbers = std::vector<std::uint32_t>;

inline routing::ReadPattern glob(std::string_view text) {
    return routing::read_pattern(routing::PatternKind::glob, text).value();
}

// The regular expression that matches what this glob does. Unlike the glob, it must be compiled.
inline routing::ReadPattern regex_like(std::string_view text) {
    routing::ReadPattern pattern = glob(text);
    pattern.pattern.kind = routing::PatternKind::regex;
    return pattern;
}

inline Numbers patterns_matching(PatternTable& table, std::string_view name) {
    std::array<std::uint32_t, routing::kPatternMatchesMax> numbers{};
    const auto found = table.match(name, numbers);
    EXPECT_FALSE(found.overflow);
    return {numbers.begin(), numbers.begin() + found.count};
}

// Builds all there is to build; how many builds that took.
inline unsigned build_all(PatternTable& table) {
    unsigned builds = 0;
    while (auto build = table.next_build(1'000'000)) {
        EXPECT_LE(build->members.size(), PatternTable::kBuildPatternsMax);
        EXPECT_EQ(table.adopt(build_patterns(std::move(*build))).failure, "");
        ++builds;
    }
    return builds;
}

}  // namespace posthaste::support
