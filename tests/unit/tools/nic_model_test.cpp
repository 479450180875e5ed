// SPDX-License-Identifier: BSD-3-Clause
// The modelled NIC's arithmetic and the zero-loss search, checked with a simulated worker.
#include <gtest/gtest.h>

#include <sstream>

#include "tools/benchmark/forward/load_sweep.h"
#include "tools/benchmark/forward/loss_trials.h"
#include "tools/benchmark/forward/nic_timing.h"

namespace posthaste::tools {
namespace {

// Serves one frame at a time, in a constant time: an M/D/1 queue.
NicResult simulate_worker(double service_ns, unsigned rx_ring, const NicTrial& trial) {
    ModelClock clock(trial);
    ArrivalRing ring(rx_ring, trial);
    LatencyHistogram latencies;
    while (!ring.is_finished()) {
        const bool has_frame = ring.advance(clock.now()) > 0;
        clock.advance(has_frame ? service_ns : service_ns / 20);
        if (has_frame) {
            latencies.add(static_cast<std::uint32_t>(clock.now() - ring.take()));
        }
    }
    return {.offered = ring.offered(),
            .delivered = latencies.count(),
            .missed = ring.missed(),
            .elapsed_ns = std::max(clock.now(), trial.length_ns),
            .median_us = latencies.quantile_ns(0.5) / 1e3,
            .p99_us = latencies.quantile_ns(0.99) / 1e3};
}

SweepSubject simulated_subject(double service_ns, unsigned rx_ring, unsigned pause_us = 0) {
    return {.rx_ring = rx_ring,
            .pause_us = pause_us,
            .run = std::bind_front(simulate_worker, service_ns, rx_ring)};
}

constexpr SweepOptions kShortSweep{.trial_ms = 10, .frame_ns = 1'300};

TEST(nic_model, arrivals_are_poisson) {
    constexpr unsigned kIntervals = 20'000;  // of 1 us, with 2 arrivals on average
    ArrivalRing ring(1U << 16, {.load = 2, .length_ns = kIntervals * 1e3});
    double empty = 0;
    for (unsigned i = 1; i <= kIntervals; ++i) {
        const std::uint64_t before = ring.offered();
        empty += ring.advance(i * 1e3) == before ? 1 : 0;
    }
    EXPECT_NEAR(static_cast<double>(ring.offered()) / kIntervals, 2, 0.04);
    EXPECT_NEAR(empty / kIntervals, std::exp(-2), 0.01);
}

TEST(nic_model, a_full_ring_drops_the_newest_frames) {
    const NicTrial trial{.load = 1, .length_ns = 500e3};
    ArrivalRing narrow(32, trial);
    ArrivalRing wide(1'024, trial);
    ASSERT_EQ(narrow.advance(1e9), 32U);
    EXPECT_EQ(narrow.missed(), wide.advance(1e9) - 32);
    for (unsigned i = 0; i < 32; ++i) {
        EXPECT_FALSE(narrow.is_finished());
        EXPECT_EQ(narrow.take(), wide.take());
    }
    EXPECT_TRUE(narrow.is_finished());
}

TEST(nic_model, a_flood_fills_the_ring_at_a_fixed_rate_and_misses_what_does_not_fit) {
    ArrivalRing ring(128, {.load = 500, .length_ns = 396, .is_flood = true});
    const auto take = [&ring](unsigned frames) {
        for (unsigned i = 0; i < frames; ++i) {
            ring.take();
        }
    };
    EXPECT_EQ(ring.advance(1), 0U);
    EXPECT_EQ(ring.advance(120), 60U);
    take(50);
    EXPECT_EQ(ring.advance(356), 128U);
    EXPECT_EQ(ring.missed(), 0U);
    EXPECT_EQ(ring.advance(396), 128U);
    EXPECT_EQ(ring.offered(), 198U);
    EXPECT_EQ(ring.missed(), 20U);
    take(128);
    EXPECT_EQ(ring.advance(9'000), 0U);
}

TEST(nic_model, a_long_step_of_a_flood_counts_in_full) {
    ModelClock clock(NicTrial{.frame_ns = 100, .is_flood = true});
    clock.advance(1e6);
    EXPECT_EQ(clock.now(), 1e6);
}

TEST(nic_model, an_interruption_counts_as_one_full_burst) {
    ModelClock clock(NicTrial{.frame_ns = 100});
    clock.advance(25'000);
    clock.advance(1e6);
    EXPECT_EQ(clock.now(), 25'000 + 6'400);
    EXPECT_EQ(clock.interrupted_ns(), 1e6 - 6'400);
}

TEST(nic_model, percentiles_are_accurate_to_one_percent) {
    LatencyHistogram histogram;
    EXPECT_EQ(histogram.quantile_ns(0.5), 0);
    for (std::uint32_t ns = 0; ns < 10'000; ++ns) {
        histogram.add(ns);
    }
    histogram.add(~0U);
    EXPECT_NEAR(histogram.quantile_ns(0.5), 5'000, 50);
    EXPECT_NEAR(histogram.quantile_ns(0.99), 9'900, 99);
}

TEST(nic_model, the_search_finds_the_limit_of_the_worker_or_of_the_ring) {
    std::vector subjects = {simulated_subject(1'000, 256),
                            simulated_subject(2'000, 256),
                            simulated_subject(1'000, 8'192),
                            simulated_subject(1'000, 256, 1'000)};
    subjects[1].is_reference = true;
    Report report;
    ASSERT_TRUE(sweep_loads(subjects, kShortSweep, report).has_value());
    const auto& results = report.more.at("nic_model").at("results");
    const auto zero_loss = [&results](std::size_t i) {
        return results.at(i).at("zero_loss_mframes_per_s").get<double>();
    };
    EXPECT_NEAR(zero_loss(0), 1, 0.02);
    EXPECT_NEAR(report.ratios.at(0).value, 2, 0.05);
    EXPECT_NEAR(zero_loss(2), 1, 0.02) << "absorbing overload is not throughput";
    EXPECT_NEAR(zero_loss(3), 0.256, 0.04) << "one ring per pause";
    const auto& loads = results.at(0).at("loads");
    EXPECT_NEAR(loads.front().at("median_us").get<double>(), 1, 0.06);
    EXPECT_EQ(loads.front().at("loss").get<double>(), 0);
    EXPECT_NEAR(loads.back().at("p99_us").get<double>(), 256, 5);
    EXPECT_GT(loads.back().at("loss").get<double>(), 0.03);
}

TEST(nic_model, a_frame_that_disappears_fails_the_run) {
    SweepSubject leaky;
    leaky.run = [](const NicTrial&) { return NicResult{.offered = 9, .delivered = 8}; };
    Report report;
    const auto done = sweep_loads({leaky}, kShortSweep, report);
    ASSERT_FALSE(done.has_value());
    EXPECT_NE(done.error().find("offered 9 frames, but 8"), std::string::npos);
}

TEST(nic_model, trials_and_results_survive_their_text_form) {
    const std::string text = "1 2 3 4 5 6 7 8 9 10 11 12 13 14";
    std::istringstream in(text);
    NicTrial trial;
    NicResult result;
    in >> trial >> result;
    std::ostringstream out;
    out << to_text(trial) << ' ' << result;
    EXPECT_EQ(out.str(), text);
}

TEST(nic_model, optional_fields_survive_the_text_form) {
    std::stringstream text;
    text << to_text(NicTrial{.has_descriptor_status = false}) << '\n'
         << NicResult{.delivered_shares = {0, 0.5, 1}};
    NicTrial trial;
    NicResult result;
    ASSERT_TRUE(text >> trial >> result);
    EXPECT_FALSE(trial.has_descriptor_status);
    EXPECT_EQ(result.delivered_shares[1], 0.5);
}

TEST(nic_model, shedding_a_backlog_is_not_an_interruption) {
    ModelClock clock(NicTrial{.frame_ns = 100});
    clock.advance(100e3, 1'024);
    clock.advance(1e6, 1'024);
    EXPECT_EQ(clock.now(), 100e3 + 6'400);
}

TEST(nic_model, each_loss_trial_follows_its_own_peak) {
    double service_ns = 1'000;
    SweepSubject subject;
    subject.run = [&](const NicTrial& trial) { return simulate_worker(service_ns, 128, trial); };
    subject.run_without_shedding = [&](const NicTrial& trial) {
        service_ns *= 1.1;  // the core keeps slowing down
        return subject.run(trial);
    };
    Report report;
    ASSERT_TRUE(measure_loss({{.columns = {subject, subject}}}, kShortSweep, report).has_value());
    const auto& rows = report.more.at("loss").at("results");
    EXPECT_EQ(rows.at(1).at("default").at("loss").get<double>(), 0);
    EXPECT_NEAR(rows.at(3).at("no_shed").at("loss").get<double>(), 0.07, 0.03);
}

TEST(nic_model, the_zero_loss_throughput_is_below_every_load_that_lost_frames) {
    unsigned trials = 0;
    SweepSubject lucky;  // in the search
    lucky.run_without_shedding = simulated_subject(1'000, 128).run;
    lucky.run = [&trials](const NicTrial& trial) {
        return simulate_worker(++trials <= 8 ? 1'000 : 1'350, 128, trial);
    };
    Report report;
    ASSERT_TRUE(sweep_loads({lucky}, kShortSweep, report).has_value());
    const auto& result = report.more.at("nic_model").at("results").at(0);
    EXPECT_NEAR(result.at("zero_loss_mframes_per_s").get<double>(), 0.7, 0.01);
}

}  // namespace
}  // namespace posthaste::tools
