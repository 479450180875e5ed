// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/core/cycle_watch.h"

#include <gtest/gtest.h>

#include "controlplane/core/module_name.h"

namespace posthaste::controlplane {

class SomeFineModule {};

namespace {

constexpr std::uint64_t kMsInNs = 1'000'000;

class cycle_watch : public testing::Test {
  protected:
    static inline std::uint64_t wall_ns = 0;
    static inline std::uint64_t processor_ns = 0;

    void run(CycleWatch::Part part, std::uint64_t works_ms, std::uint64_t waits_ms = 0) {
        const CycleWatch::Span span(watch_, part);
        processor_ns += works_ms * kMsInNs;
        wall_ns += (works_ms + waits_ms) * kMsInNs;
    }

    CycleWatch watch_{{[] { return wall_ns; }, [] { return processor_ns; }}};
    CycleWatch::Part first_ = watch_.add_part("first");
    CycleWatch::Part second_ = watch_.add_part("second");
};

TEST_F(cycle_watch, blames_the_part_that_worked_and_not_the_one_that_had_no_processor) {
    watch_.begin_cycle();
    run(first_, 1, 500);
    run(second_, 2);
    run(second_, 2);
    watch_.end_cycle();
    EXPECT_EQ(watch_.longest()[first_].since_reset_ns, 0U);
    EXPECT_EQ(watch_.longest()[second_].since_reset_ns, 5 * kMsInNs);
}

TEST_F(cycle_watch, what_a_part_has_others_do_counts_for_it) {
    watch_.begin_cycle();
    {
        const CycleWatch::Span span(watch_, second_);
        run(first_, 3);
    }
    watch_.end_cycle();
    EXPECT_EQ(watch_.longest()[second_].since_reset_ns, 3 * kMsInNs);
}

TEST_F(cycle_watch, the_metric_forgets_a_cycle_after_two_minutes) {
    const CycleWatch::Longest& longest = watch_.longest()[first_];
    for (const std::uint64_t works_ms : {9U, 2U, 1U}) {
        watch_.begin_cycle();
        run(first_, works_ms, 60'000);
        watch_.end_cycle();
    }
    EXPECT_EQ(longest.last_minute_ns, 2 * kMsInNs);
    EXPECT_EQ(longest.this_minute_ns, 1 * kMsInNs);
    EXPECT_EQ(longest.since_reset_ns, 9 * kMsInNs);
}

TEST(module_name, follows_from_the_class) {
    EXPECT_EQ(module_name<SomeFineModule>(), "some_fine");
}

}  // namespace

}  // namespace posthaste::controlplane
