// SPDX-License-Identifier: BSD-3-Clause
// From the options of the forwarding benchmark to its scenarios and their settings.
#include "tools/benchmark/forward/forward_plan.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <fstream>
#include <numeric>
#include <string>
#include <vector>

#include "tests/support/scratch_directory.h"
#include "tools/benchmark/forward/forward_json.h"
#include "tools/benchmark/forward/slices.h"
#include "tools/benchmark/forward/variants.h"

namespace posthaste::tools {
namespace {

using Words = std::vector<std::string>;

Words keys_in(const ForwardPlan& plan) {
    Words keys;
    for (const Scenario& scenario : plan.rig.scenarios) {
        keys.push_back(scenario.key);
    }
    return keys;
}

TEST(forward_plan, starts_from_the_defaults_of_the_router) {
    const ForwardPlan plan = plan_forward({.traffic = "requests", .hugepages = true}).value();
    ASSERT_EQ(keys_in(plan), Words{"router"});
    Words settings = settings_of(plan.rig.scenarios[0].config);
    std::erase_if(settings, [](const std::string& line) {
        return line.find("] device = ") != line.npos || line.find("] addresses = ") != line.npos ||
               line.find("] mac = ") != line.npos;
    });
    EXPECT_EQ(settings,
              (Words{"[agents] agents_max = 1000001",
                     "[port port0] identity = open",
                     "[port port1] identity = open"}));
    EXPECT_EQ(plan.rig.population.senders(), 500'000U);
    EXPECT_EQ(plan.rig.population.capabilities, 1'000U);
    EXPECT_EQ(plan.rig.population.providers, 100U);
    EXPECT_EQ(plan.options.payload, 100U);
}

TEST(forward_plan, every_scenario_has_a_configuration_that_a_router_accepts) {
    const ForwardPlan plan =
        plan_forward({.variants = {"all"}, .workers = 2, .identity = true, .overload = true})
            .value();
    EXPECT_EQ(plan.rig.scenarios.size(), 1 + 2 + all_variants().size() + 1 + 6);
    for (const Scenario& scenario : plan.rig.scenarios) {
        const auto read = controlplane::parse_config(print_config(scenario.config), scenario.key);
        EXPECT_TRUE(read.has_value()) << read.error().text;
    }
}

TEST(forward_plan, a_variant_brings_the_scenario_that_it_is_compared_with) {
    const ForwardPlan plan = plan_forward({.variants = {"fragments", "burst_1"}}).value();
    EXPECT_EQ(keys_in(plan), (Words{"router", "long", "fragments", "burst_1"}));
    ASSERT_EQ(plan.comparisons.size(), 2U);
    EXPECT_EQ(plan.comparisons[0].upper, "long") << "a ratio of rates";
    EXPECT_EQ(plan.comparisons[0].lower, "fragments");
    EXPECT_EQ(plan.comparisons[1].upper, "burst_1") << "a ratio of times";
    EXPECT_TRUE(plan.comparisons[1].at_most);
}

TEST(forward_plan, refuses_options_that_do_not_go_together) {
    EXPECT_FALSE(plan_forward({.traffic = "requests", .address = "all"}).has_value());
    EXPECT_FALSE(plan_forward({.variants = {"tags"}, .ingress = "fabric"}).has_value());
}

TEST(forward_plan, the_reference_gets_the_access_settings_of_this_build) {
    const support::ScratchDirectory folder;
    const std::string port = "[port a]\ndevice = net_null0\naddresses = 10.0.0.1/24\n";
    const std::string tenant = "[tenant shop]\nsecret_file = /shop.secret\n";
    std::ofstream(folder / "closed.ini") << port << tenant;
    // What release 1.5.0 understands by the first file.
    std::ofstream(folder / "open.ini") << port << "identity = open\n"
                                       << tenant << "accept_from = @anyone\n";
    const ForwardPlan plan = plan_forward({.ini = folder / "closed.ini"}).value();
    const controlplane::Config& config = plan.rig.scenarios[0].config;

    auto options = options_of(plan.options);
    options["ini"] = folder / "open.ini";
    const auto understood = [&options] {
        return settings_of(plan_forward(options_from(options)).value().rig.scenarios[0].config, 1);
    };
    EXPECT_NE(understood(), settings_of(config, 1));
    options["access"] = access_of(config);
    EXPECT_EQ(understood(), settings_of(config, 1));
}

TEST(forward_plan, the_options_as_json_give_another_process_the_same_scenarios) {
    const ForwardPlan plan =
        plan_forward({.agents = 200'000, .variants = {"small_table"}, .burst = 8, .identity = true})
            .value();
    const ForwardPlan other = plan_forward(options_from(options_of(plan.options))).value();
    ASSERT_EQ(keys_in(other), keys_in(plan));
    EXPECT_EQ(settings_of(other.rig.scenarios.back().config),
              settings_of(plan.rig.scenarios.back().config));
}

TEST(forward_plan, only_the_avx2_variant_has_its_own_vector_width) {
    const ForwardPlan plan =
        plan_forward({.variants = {"tags", "avx2"}, .vector_lanes = 16}).value();
    std::vector<unsigned> lanes(plan.rig.scenarios.size());
    std::ranges::transform(plan.rig.scenarios, lanes.begin(), &Scenario::vector_lanes);
    EXPECT_EQ(lanes, (std::vector{16U, 16U, 8U}));
}

TEST(forward_plan, one_provider_is_compared_with_the_same_number_of_agents) {
    const RigOptions rig = plan_forward({.variants = {"one_provider"}}).value().rig;
    const Population baseline = population_in(rig.scenarios.at(1), rig.population);
    const Population single = population_in(rig.scenarios.at(2), rig.population);
    EXPECT_EQ(baseline.agents, 10'000U);
    EXPECT_EQ(baseline.providers, 100U);
    EXPECT_EQ(single.agents, 10'000U);
    EXPECT_EQ(single.providers, 1U);
}

TEST(forward_plan, the_modelled_nic_sheds_and_has_the_default_ring_of_a_nic) {
    const Scenario nic = plan_forward({.nic_model = "full"}).value().rig.scenarios.back();
    EXPECT_TRUE(nic.on_modelled_nic);
    EXPECT_TRUE(nic.config.dataplane.shed);
    EXPECT_EQ(nic.rx_ring, nic.config.dataplane.nic_rx_descriptors());
}

TEST(slices, a_ratio_holds_while_the_core_changes_its_speed) {
    unsigned taken = 0;
    const auto costing = [&taken](double ns) {
        return [&taken, ns](double) { return ++taken > 9 ? 3 * ns : ns; };
    };
    const Schedule schedule = Schedule::sliced(2, 0.1);
    const auto rows =
        measure_in_turn({{"slow", "", costing(20)}, {"fast", "", costing(10)}}, schedule).value();
    EXPECT_EQ(taken, 20U);
    EXPECT_EQ(median_ratio(rows[0], rows[1]), 2);
    EXPECT_EQ(by_repetition(rows[1], schedule).ns, (std::vector{10.0, 30.0}));
}

TEST(slices, times_agree_with_their_ratios) {
    std::vector<Row> rows = {
        {"a", "", {10, 10, 30}}, {"b", "", {20, 60, 60}}, {"c", "", {5, 9, 15}}};
    const auto ratios = compare_rows(rows, {{"", "", "b", "a"}, {"", "", "b", "c"}});
    EXPECT_EQ(ratios[0].value, 2);
    EXPECT_EQ(rows[1].cost(), 20);
    EXPECT_EQ(ratios[1].value, 4);
    EXPECT_EQ(by_repetition(rows[2], {}).cost(), 5);
}

TEST(slices, the_confidence_interval_has_the_ranks_of_the_sign_test) {
    const auto ranks = [](unsigned count) {
        std::vector<double> values(count);
        std::iota(values.rbegin(), values.rend(), 1);
        return median_interval(values);
    };
    EXPECT_EQ(ranks(5), std::nullopt);
    EXPECT_EQ(ranks(6), Interval(1, 6));
    EXPECT_EQ(ranks(50), Interval(18, 33));
    EXPECT_EQ(ranks(2'000), Interval(956, 1'045));
}

TEST(slices, an_interrupted_millisecond_does_not_count) {
    SliceParts parts;
    for (const double seconds : {0.001, 0.009, 0.001}) {
        parts.add(seconds, 10'000);
    }
    EXPECT_DOUBLE_EQ(parts.ns_per_frame(), 100);
}

TEST(forward_plan, each_size_has_the_tables_and_settings_of_such_a_router) {
    const RigOptions rig = plan_forward({.traffic = "requests", .sizes = {10'000}}).value().rig;
    const Scenario& small = rig.scenarios.at(1);
    EXPECT_EQ(small.config.agents.agents_max, 10'001U);
    EXPECT_EQ(population_in(small, rig.population).capabilities, 100U);
    EXPECT_EQ(population_in(small, rig.population).providers, 10U);
    EXPECT_EQ(told_heartbeat_ms(small, rig.population), 0U);
    EXPECT_EQ(told_heartbeat_ms(rig.scenarios[0], rig.population), 15'000U);
    EXPECT_FALSE(plan_forward({.agents = 10, .sizes = {10}}).has_value());
}

TEST(forward_plan, only_frames_with_nic_checksums_arrive_as_verified) {
    const RigOptions rig = plan_forward({.checksums = "nic"}).value().rig;
    const auto flags_in = [&rig](std::size_t scenario) {
        GeneratorOptions options = generator_options(rig.scenarios.at(scenario), rig.population);
        options.frames = 64;
        std::vector<std::uint8_t> buffer(Generator::kWrittenBytesMax);
        rte_mbuf mbuf{};
        mbuf.buf_addr = buffer.data();
        rte_mbuf* frame = &mbuf;
        Generator(options).fill(&frame, 1);
        return mbuf.ol_flags & RTE_MBUF_F_RX_L4_CKSUM_MASK;
    };
    EXPECT_EQ(flags_in(0), RTE_MBUF_F_RX_L4_CKSUM_GOOD);
    EXPECT_EQ(flags_in(1), 0U);
}

}  // namespace
}  // namespace posthaste::tools
