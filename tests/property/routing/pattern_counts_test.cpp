// SPDX-License-Identifier: BSD-3-Clause
// As many patterns as a large cluster has. Hyperscan compiles them all.
#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "tests/support/pattern_tables.h"

using namespace posthaste::support;

class pattern_counts : public testing::TestWithParam<std::uint32_t> {};

TEST_P(pattern_counts, are_all_found) {
    PatternTable table({.bytes_max = 1U << 30});
    const std::uint32_t count = GetParam();
    for (std::uint32_t number = 1; number <= count; ++number) {
        const std::string word = "w" + std::to_string(number);
        table.add(number, regex_like(number % 9 != 0 ? word + "/*" : "**/" + word), 0);
    }
    EXPECT_GE(build_all(table), count / PatternTable::kBuildPatternsMax);
    EXPECT_EQ(table.waiting() + table.failed(), 0U);
    for (std::uint32_t number = 1; number <= count; number += 1 + count / 50) {
        const std::string word = "w" + std::to_string(number);
        EXPECT_EQ(patterns_matching(table, number % 9 != 0 ? word + "/x" : "x/" + word),
                  Numbers{number});
    }
    EXPECT_EQ(patterns_matching(table, "w8/w9"), (Numbers{8, 9})) << "of two databases or one";
}

INSTANTIATE_TEST_SUITE_P(pattern_table, pattern_counts, testing::Values(10, 1'000, 50'000));
