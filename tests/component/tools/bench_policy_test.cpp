// SPDX-License-Identifier: BSD-3-Clause
// posthaste-bench policy as a process, with tiny numbers: what it prints and its exit status.
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "tests/support/bench_program.h"

namespace posthaste {
namespace {

using Json = nlohmann::json;
using test::Finished;

Finished policy_bench(const std::vector<std::string>& words) {
    return test::run_bench({"policy", "--seconds", "0.001", "--repeat", "2", "--payload", "200"},
                           words);
}

TEST(bench_policy, prints_json_with_rows_for_each_number_of_rules) {
    const Finished run = policy_bench({"--json", "--rules", "3,70"});
    ASSERT_EQ(run.status, 0) << run.err;
    const Json report = Json::parse(run.out);
    for (const std::string count : {"3", "70"}) {
        for (const std::string row : {"policy_", "hyperscan_", "long_policy_", "long_hyperscan_"}) {
            ASSERT_TRUE(report["rows"].contains(row + count)) << row << count;
            EXPECT_GT(report["rows"][row + count]["ns_per_payload"].get<double>(), 0) << row;
        }
    }
    EXPECT_EQ(report["options"]["payload"], 200);
}

TEST(bench_policy, prints_a_table_for_people) {
    const Finished run = policy_bench({"--rules", "10"});
    ASSERT_EQ(run.status, 0) << run.err;
    EXPECT_NE(run.out.find("Hyperscan alone"), std::string::npos) << run.out;
}

TEST(bench_policy, refuses_what_it_does_not_know) {
    EXPECT_EQ(policy_bench({"--rules", "0"}).status, 2);
    EXPECT_EQ(policy_bench({"--payload", "9001"}).status, 2);
    EXPECT_EQ(policy_bench({"--help"}).status, 0);
}

}  // namespace
}  // namespace posthaste
