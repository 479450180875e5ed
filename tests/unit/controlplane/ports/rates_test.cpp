// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/ports/rates.h"

#include <gtest/gtest.h>

namespace posthaste::controlplane {

TEST(rates, are_averages_over_the_time_asked_for) {
    Rates rates;
    for (std::uint64_t second = 0; second < 100; ++second) {
        rates.add({second * 1'000, {PortTotals{}}});
    }
    RateSample now{100'000, {{.received = 600, .received_bytes = 6'000}}};
    now.ports[0].drops[static_cast<std::size_t>(routing::Drop::shed)] = 1;
    EXPECT_EQ(rates.until(now, 1, {"edge0"})["ports"][0]["received_per_second"], 600);
    const Json minute = rates.until(now, 60, {"edge0"});
    EXPECT_EQ(minute["ports"][0]["received_per_second"], 10);
    EXPECT_EQ(minute["ports"][0]["rx_bits_per_second"], 800);
    EXPECT_EQ(minute["drops"].dump(),
              R"([{"port":"edge0","reason":"shed","dropped_per_second":1}])");
}

TEST(rates, each_worker_has_its_own_load_and_throughput) {
    Rates rates;
    const WorkerRateTotals before{100, 1'000, 10, 10, 0};
    const WorkerRateTotals after{850, 2'000, 210, 190, 20};
    rates.add({1'000, {}, {before, before}});
    const Json workers = rates.until({3'000, {}, {before, after}}, 1, {})["workers"];
    EXPECT_EQ(workers[0]["busy_percent"], 0);
    EXPECT_EQ(workers[1].dump(),
              R"({"worker":1,"busy_percent":75,"received_per_second":100,)"
              R"("transmitted_per_second":90,"dropped_per_second":10})");
}

TEST(rates, missed_frames_are_forgotten_after_a_minute_and_survive_a_new_device) {
    Rates rates;
    const auto missed_at = [&rates](std::uint64_t second, std::uint64_t total) {
        const RateSample now{second * 1'000, {{.missed = total}}};
        rates.add(now);
        return rates.until(now, 60, {"edge0"})["ports"][0]["missed_per_second"];
    };
    EXPECT_EQ(missed_at(0, 500), 0);
    EXPECT_EQ(missed_at(1, 501), 1);
    EXPECT_EQ(missed_at(61, 501), 0);
    EXPECT_EQ(missed_at(62, 0), 0);
}

TEST(rates, are_zero_before_the_first_sample) {
    EXPECT_EQ(
        Rates().until({5, {{.received = 9}}}, 1, {"edge0"})["ports"][0]["received_per_second"], 0);
}

}  // namespace posthaste::controlplane
