// SPDX-License-Identifier: BSD-3-Clause
// posthaste-bench lookup as a process, with tiny numbers: what it prints and its exit status. It
// fails by itself if a table gives a wrong answer.
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "tests/support/bench_program.h"

namespace posthaste {
namespace {

test::Finished lookup_bench(const std::vector<std::string>& words) {
    return test::run_bench({"lookup", "--seconds", "0.001", "--repeat", "1"}, words);
}

TEST(bench_lookup, prints_hits_and_misses_of_both_tables) {
    const test::Finished run = lookup_bench({"--agents", "10,1000", "--json"});
    ASSERT_EQ(run.status, 0) << run.err;
    const nlohmann::json report = nlohmann::json::parse(run.out);
    for (const char* const row : {"router_hits_10",
                                  "rte_hash_hits_10",
                                  "router_misses_1000",
                                  "rte_hash_misses_1000",
                                  "router_hits_1000_batch_1",
                                  "router_hits_1000_batch_100",
                                  "capability_10",
                                  "capability_100",
                                  "capability_1000"}) {
        ASSERT_TRUE(report["rows"].contains(row)) << row;
        EXPECT_GT(report["rows"][row]["ns_per_lookup"].get<double>(), 0) << row;
    }
    EXPECT_GT(report["ratios"]["rate_hits_1000"]["value"].get<double>(), 0);
}

TEST(bench_lookup, refuses_what_it_does_not_know) {
    EXPECT_EQ(lookup_bench({"--agents", "0"}).status, 2);
    EXPECT_EQ(lookup_bench({"--help"}).status, 0);
}

}  // namespace
}  // namespace posthaste
