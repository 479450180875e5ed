// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/routes/lookup_report.h"

#include <gtest/gtest.h>

#include "tests/support/numbered_id.h"

namespace posthaste::controlplane {
namespace {

using routing::LookupCounters;

LookupSample sample_of(const LookupCounters& counters) {
    LookupSample sample;
    sample.add(counters);
    return sample;
}

TEST(lookup_report, every_counter_is_there_under_its_name) {
    LookupCounters counters;
    counters.hash_lookups.add(7);
    counters.discovery_dropped.add(3);
    const Json row = sample_of(counters).counters();
    EXPECT_EQ(row.size(), LookupSample::kCounters);
    EXPECT_EQ(row["hash_lookups"], 7);
    EXPECT_EQ(row["discovery_dropped"], 3);
    EXPECT_EQ(row["lookups"], 0);
}

TEST(lookup_report, hits_of_both_kinds_are_hits) {
    LookupCounters counters;
    counters.lookups.add(400);
    counters.batches.add(16);
    counters.hit_positive.add(101);
    counters.hit_negative.add(200);
    const Json row = lookup_row(sample_of(counters));
    EXPECT_EQ(row["hit_percent"], 75.25);
    EXPECT_EQ(row["ids_per_batch"], 25.0);
}

TEST(lookup_report, unknown_agents_in_the_negative_cache_are_counted_once) {
    LookupCounters counters;
    counters.lookups.add(10);
    counters.found.add(3);
    counters.unknown.add(7);
    counters.hit_negative.add(5);
    const LookupSample sample = sample_of(counters);
    EXPECT_EQ(sample.of(&LookupCounters::unknown), 2U);
    EXPECT_EQ(sample.of(&LookupCounters::hit_negative), 5U);
}

TEST(lookup_report, nothing_looked_up_has_no_shares_and_no_times) {
    const Json row = lookup_row(LookupSample{});
    for (const char* key :
         {"hit_percent", "ids_per_batch", "p50_ns", "p90_ns", "p99_ns", "p999_ns"}) {
        EXPECT_TRUE(row[key].is_null()) << key;
    }
    for (const Json& outcome : outcome_rows(LookupSample{})) {
        EXPECT_TRUE(outcome["share_percent"].is_null());
    }
    EXPECT_EQ(batch_rows(LookupSample{}), Json::array());
}

TEST(lookup_report, percentiles_lie_in_the_bucket_of_their_sample) {
    LookupCounters counters;
    for (unsigned i = 0; i < 1'000; ++i) {
        counters.times[i % 2].add(i < 895 ? 40 : i < 995 ? 100 : 1'000);
    }
    const LookupSample sample = sample_of(counters);
    const auto within = [&sample](double share, double ns) {
        const double at = sample.times().ns_at(share).value_or(0);
        return at >= ns / 2 && at <= 2 * ns;
    };
    EXPECT_TRUE(within(0.5, 40));
    EXPECT_TRUE(within(0.9, 100));
    EXPECT_TRUE(within(0.99, 100));
    EXPECT_TRUE(within(0.999, 1'000));
    EXPECT_LE(*sample.times().ns_at(0.5), *sample.times().ns_at(0.9));
    const Json row = lookup_row(sample);
    EXPECT_NEAR(row["p50_ns"].get<double>(), *sample.times().ns_at(0.5), 0.01);
}

TEST(lookup_report, the_ends_of_the_histogram_are_times_as_well) {
    LookupCounters counters;
    counters.times[0].add(0);
    EXPECT_LE(sample_of(counters).times().ns_at(1.0).value_or(2), 1.0);
    LookupCounters slow;
    slow.times[0].add(~std::uint64_t{0});
    EXPECT_GE(sample_of(slow).times().ns_at(0.5).value_or(0), 1U << 30);
}

TEST(lookup_report, other_routers_are_timed_from_the_question_to_the_answer) {
    static std::uint64_t now_ns = 0;
    routing::Discovery discovery({.now_ns = []() noexcept { return now_ns; }});
    for (const std::uint32_t number : {1U, 2U, 3U}) {
        ASSERT_TRUE(discovery.want(support::numbered_id(number), 0));
        discovery.asked(support::numbered_id(number), 1);
    }
    now_ns += 200'000;
    discovery.answered(support::numbered_id(1));
    ASSERT_TRUE(discovery.denied(support::numbered_id(2)));
    const StepSample step = steps_of({}, true, discovery).back();
    EXPECT_EQ(step.asked, 3U);
    EXPECT_EQ(step.hits, 1U);
    EXPECT_EQ(step.times.histogram(30)["count"], 2);
    EXPECT_NEAR(step.row()["p50_ns"].get<double>(), 200'000, 70'000);
}

TEST(lookup_report, workers_add_up) {
    LookupCounters one;
    one.lookups.add(3);
    one.found.add(3);
    one.batch_sizes.add(3);
    LookupCounters other;
    other.lookups.add(1);
    other.unknown.add(1);
    other.batch_sizes.add(1);
    LookupSample both;
    both.add(one);
    both.add(other);
    EXPECT_EQ(both.of(&LookupCounters::lookups), 4U);
    EXPECT_EQ(outcome_rows(both)[2], Json::parse(R"({"outcome":"found","count":3,
                                                     "share_percent":75.0})"));
    const Json batches = batch_rows(both);
    ASSERT_EQ(batches.size(), 2U);
    EXPECT_EQ(batches[0]["ids"], "1");
    EXPECT_EQ(batches[1]["ids"], "2-3");
    EXPECT_EQ(batches[1]["share_percent"], 50.0);
}

TEST(lookup_report, the_largest_batches_are_one_row) {
    LookupCounters counters;
    counters.batch_sizes.add(0);
    counters.batch_sizes.add(64);
    counters.batch_sizes.add(1U << 20);
    const Json rows = batch_rows(sample_of(counters));
    ASSERT_EQ(rows.size(), 3U);
    EXPECT_EQ(rows[0]["ids"], "0");
    EXPECT_EQ(rows[1]["ids"], "64-127");
    EXPECT_EQ(rows[2]["ids"], "16384 and more");
}

}  // namespace
}  // namespace posthaste::controlplane
