// SPDX-License-Identifier: BSD-3-Clause
// posthaste-bench forward as a process, with tiny numbers: what it prints and its exit status.
#include <gtest/gtest.h>

#include <fstream>
#include <nlohmann/json.hpp>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "tests/support/bench_program.h"
#include "tests/support/scratch_directory.h"

namespace posthaste {
namespace {

using Json = nlohmann::json;
using test::Finished;

// Counting instructions takes seconds, so a test must ask for it.
Finished bench(const std::vector<std::string>& words) {
    return test::run_bench({"forward", "--counted-frames", "0"}, words);
}

Finished forward_bench(std::vector<std::string> words) {
    const std::vector<std::string> small = {
        "--agents", "1000", "--seconds", "0.01", "--repeat", "1", "--testpmd", "off"};
    words.insert(words.begin(), small.begin(), small.end());
    return bench(words);
}

// The figures of a run that must succeed.
Json figures(std::vector<std::string> words) {
    words.emplace_back("--json");
    const Finished run = forward_bench(std::move(words));
    if (run.status != 0) {
        throw std::runtime_error(run.err);
    }
    return Json::parse(run.out);
}

Json figures_to_any(std::vector<std::string> words) {
    const std::vector<std::string> any = {
        "--address", "any", "--capabilities", "20", "--providers", "30"};
    words.insert(words.begin(), any.begin(), any.end());
    return figures(std::move(words));
}

TEST(bench_forward, prints_json_with_rows_ratios_options_and_machine) {
    const Json report = figures({"--counted-frames", "64"});
    EXPECT_GT(report["ratios"].at("own_instructions")["value"].get<double>(), 10);
    for (const char* const row : {"router", "io", "generator"}) {
        ASSERT_TRUE(report["rows"].contains(row)) << row;
        EXPECT_GT(report["rows"][row]["ns_per_frame"].get<double>(), 0) << row;
        EXPECT_GT(report["rows"][row]["mframes_per_s"].get<double>(), 0) << row;
    }
    ASSERT_TRUE(report["ratios"].contains("rate_to_hardware"));
    EXPECT_GT(report["ratios"]["rate_to_hardware"]["value"].get<double>(), 0);
    EXPECT_TRUE(report["ratios"]["rate_to_hardware"]["reached"].is_boolean());
    EXPECT_EQ(report["options"]["agents"], 1'000);
    EXPECT_GT(report["machine"]["processors"].get<int>(), 0);
    EXPECT_TRUE(report["stages_ns"].contains("lookup"));
}

// The program itself checks that no frame was dropped and that all mbufs are free.
TEST(bench_forward, delivers_frames_to_names_offered_and_to_names_that_patterns_matched) {
    const Json report = figures_to_any({});
    for (const char* const row : {"capability", "capability_anew", "capability_matched"}) {
        ASSERT_TRUE(report["rows"].contains(row)) << row;
    }
    for (const char* const ratio : {"rate_to_agents", "new_conversations_to_agents"}) {
        ASSERT_TRUE(report["ratios"].contains(ratio)) << ratio;
        EXPECT_GT(report["ratios"][ratio]["value"].get<double>(), 0) << ratio;
    }
}

TEST(bench_forward, delivers_frames_to_providers_at_another_router) {
    EXPECT_TRUE(figures_to_any({"--egress", "fabric"})["rows"].contains("capability_matched"));
}

TEST(bench_forward, has_no_matched_names_beside_frames_to_all) {
    const Finished run =
        forward_bench({"--address", "all", "--capabilities", "20", "--providers", "4"});
    ASSERT_EQ(run.status, 0) << run.err;
    EXPECT_NE(run.out.find("to all, per copy"), std::string::npos) << run.out;
    EXPECT_EQ(run.out.find("matched"), std::string::npos) << run.out;
}

// The program itself checks that every frame of every variant was forwarded or answered.
TEST(bench_forward, forwards_the_mix_of_requests_and_all_its_variants) {
    const Json report = figures({"--variants"});
    EXPECT_EQ(report["options"]["traffic"], "requests");
    for (const char* const name : {"trace",
                                   "names",
                                   "fragments",
                                   "small_mtu",
                                   "ipv6",
                                   "two_addresses",
                                   "vlans",
                                   "trunk",
                                   "partial_checksums",
                                   "policy",
                                   "last_port",
                                   "paths",
                                   "tags",
                                   "access",
                                   "default",
                                   "ways_back",
                                   "isolated_tenants",
                                   "some_heartbeats",
                                   "from_router",
                                   "avx2",
                                   "burst_4",
                                   "burst_8",
                                   "burst_16",
                                   "burst_32",
                                   "one_provider",
                                   "batches",
                                   "weighted",
                                   "priority",
                                   "least_loaded",
                                   "churn",
                                   "no_source_check",
                                   "cold",
                                   "changes",
                                   "zipf",
                                   "small_table",
                                   "hash_alone"}) {
        EXPECT_GT(report["ratios"].at(name + std::string("_rate"))["value"].get<double>(), 0);
        EXPECT_TRUE(report["rows"].at(name)["fast_path"].is_number()) << name;
    }
    for (const char* const ratio : {"burst_1_time", "rate_to_hash_loop", "rate_to_memory_limit"}) {
        EXPECT_GT(report["ratios"].at(ratio)["value"].get<double>(), 0) << ratio;
        EXPECT_FALSE(report["ratios"][ratio].contains("goal")) << ratio;
    }
    EXPECT_GT(report["ratios"].at("small_table_hits")["value"].get<double>(), 0);
    EXPECT_EQ(report["ratios"].at("hash_alone_fast_path")["goal"], 0.99);
    EXPECT_TRUE(report["ratios"].contains("heartbeats_time"));
    EXPECT_EQ(report.at("nic_model").at("results").size(), 1U);
    EXPECT_EQ(report["added_settings"]["tags"], Json({"[port port0] source_check = tag"}));
    EXPECT_LT(report["flow_cache_hits_per_frame"].at("router").get<double>(), 0.001);
    EXPECT_LT(report["flow_cache_hits_per_frame"].at("tags").get<double>(), 0.001);
}

TEST(bench_forward, takes_the_settings_of_an_ini_file_and_prints_them) {
    const support::ScratchDirectory folder;
    const std::string ini = folder / "bench.ini";
    std::ofstream(ini) << "[dataplane]\nburst = 8\nshed = no\nudp_port = 4800\n"
                          "[port card]\ndevice = 0000:01:00.0\nidentity = open\n"
                          "addresses = 192.0.2.1/24\nvlan = 9\nsource_check = tag\n";
    const Json report = figures({"--ini", ini});
    EXPECT_EQ(report["options"]["burst"], 8);
    const std::string settings = report["settings"].dump();
    for (const char* const setting :
         {"[dataplane] shed = no", "[port card] vlan = 9", "[port card] device = net_null0"}) {
        EXPECT_NE(settings.find(setting), std::string::npos) << setting << " in " << settings;
    }
    EXPECT_EQ(settings.find("tx_backlog"), std::string::npos) << settings;

    std::ofstream(ini) << "[dataplane]\nburst = 65\n";
    const Finished refused = forward_bench({"--ini", ini});
    EXPECT_EQ(refused.status, 1);
    EXPECT_NE(refused.err.find("bench.ini:2: [dataplane] burst"), std::string::npos) << refused.err;
}

TEST(bench_forward, forwards_the_secured_variants_in_the_fast_path) {
    const Json report = figures({"--nic-model",
                                 "off",
                                 "--variants",
                                 "secured,json_tags,rate_limits,priority_cap,content_policy,"
                                 "unused_policy"});
    for (const char* const name : {"secured",
                                   "json_tags",
                                   "rate_limits",
                                   "priority_cap",
                                   "content_policy",
                                   "unused_policy"}) {
        EXPECT_GT(report["rows"].at(name)["fast_path"].get<double>(), 0.99) << name;
    }
}

class bench_forward_ini : public testing::Test {
  protected:
    // `more` continues the section of the first port.
    Finished run_with(const std::string& more, std::vector<std::string> words = {}) {
        const std::string ini = folder_ / "bench.ini";
        std::ofstream(ini) << "[port agents]\ndevice = net_null0\nidentity = open\n"
                              "addresses = 10.0.0.1/24\n"
                           << more;
        words.insert(words.end(), {"--ini", ini, "--nic-model", "off"});
        return forward_bench(std::move(words));
    }

    static std::string tenant(const std::string& name, const std::string& keys) {
        return "[tenant " + name + "]\nsecret_file = /" + name + ".secret\n" + keys;
    }

  private:
    support::ScratchDirectory folder_;
};

TEST_F(bench_forward_ini, applies_rate_limits) {
    for (const std::string& limit : {std::string("agent_messages_per_second = 1\n"),
                                     tenant("shop", "bytes_per_second = 1000\n")}) {
        const Finished run = run_with(limit);
        EXPECT_EQ(run.status, 1);
        EXPECT_NE(run.err.find("exceed a rate limit"), std::string::npos) << run.err;
    }
}

TEST_F(bench_forward_ini, applies_policies_to_json_payloads) {
    const Finished run = run_with("[policy calls]\nexpression = tools/call\naction = drop\n",
                                  {"--variants", "json"});
    EXPECT_EQ(run.status, 1);
    EXPECT_NE(run.err.find("; policy: "), std::string::npos) << run.err;
}

TEST_F(bench_forward_ini, sends_only_what_the_access_rules_allow_and_lists_the_tenants) {
    const Finished run = run_with(tenant("shop", "accept_from = shop\npriority_max = low\n") +
                                      tenant("billing", "accept_from = shop\n") +
                                      "[http]\nlisten = 127.0.0.1:9999\n",
                                  {"--traffic", "requests"});
    ASSERT_EQ(run.status, 0) << run.err;
    for (const char* const text : {"[tenant billing] accept_from = shop", "workers run: [http]"}) {
        EXPECT_NE(run.out.find(text), std::string::npos) << run.out;
    }
}

TEST_F(bench_forward_ini, refuses_a_setting_that_its_frames_would_not_meet) {
    const std::string second =
        "[port b]\ndevice = net_null1\nidentity = open\naddresses = 10.0.1.1/24\n";
    for (const std::string& setting :
         {std::string("agent_bytes_per_second = 1000\n"),
          std::string("source_check = tag\n"),
          std::string("[policy p]\nexpression = abc\naction = drop\nports = b\n"),
          tenant("shop", "ports = b\n")}) {
        const Finished run = run_with(second + setting);
        EXPECT_EQ(run.status, 1);
        EXPECT_NE(run.err.find("cannot apply "), std::string::npos) << run.err;
    }
}

TEST(bench_forward, runs_two_workers_with_a_queue_each) {
    const Finished run = forward_bench({"--traffic", "requests", "--workers", "2", "--json"});
    if (run.err.find("needs two CPUs") != std::string::npos) {
        GTEST_SKIP() << "needs two CPUs";
    }
    ASSERT_EQ(run.status, 0) << run.err;
    const Json report = Json::parse(run.out);
    EXPECT_GT(report["ratios"].at("two_workers_gain")["value"].get<double>(), 0);
    EXPECT_EQ(report["added_settings"]["two_workers"],
              Json::array({"[dataplane] workers = 2", "[port port0] queues = 2"}));
}

// Without shedding, an offered frame is delivered, missed, or among the few in the ring.
TEST(bench_forward, accounts_for_the_frames_that_overload_a_worker) {
    const support::ScratchDirectory folder;
    const std::string ini = folder / "bench.ini";
    std::ofstream(ini) << "[dataplane]\nshed = no\nrx_descriptors = 64\n";
    const Json report = figures({"--traffic", "requests", "--overload", "--ini", ini});
    const auto share = [&report](const char* key) {
        return report["overload"].at(key).get<double>();
    };
    const double delivered = 0.3 * share("low_delivered") + 0.6 * share("normal_delivered") +
                             0.1 * share("high_delivered");
    EXPECT_NEAR(delivered + share("missed_by_full_ring"),
                1,
                65 / report["overload"].at("offered_frames").get<double>());
    EXPECT_EQ(report["ratios"].at("overload_rate")["goal"], 0.5);
    EXPECT_EQ(report["ratios"].at("overload_one_priority_rate")["goal"], 0.9);
    EXPECT_NEAR(report["ratios"].at("overload_high_share")["value"].get<double>(),
                share("high_delivered"),
                0.001);
    const Json& near_peak = report.at("loss").at("results");
    ASSERT_EQ(near_peak.size(), 6U);
    for (const char* const column : {"default", "no_shed", "no_status"}) {
        const Json& cell = near_peak.back().at(column);
        EXPECT_NEAR(
            cell.at("low_delivered").get<double>() + cell.at("loss").get<double>(), 1, 1e-9);
    }
}

// The program itself checks that every offered frame is delivered, missed or shed.
TEST(bench_forward, a_pause_overflows_a_small_ring_of_the_modelled_nic) {
    const Json report =
        figures({"--traffic", "requests", "--rx-rings", "32,4000", "--pause-us", "2000"});
    const Json& results = report.at("nic_model").at("results");
    ASSERT_EQ(results.size(), 2U);
    EXPECT_EQ(results[1].at("rx_ring"), 4'096);
    EXPECT_LT(results[0].at("zero_loss_mframes_per_s"), results[1].at("zero_loss_mframes_per_s"));
    EXPECT_GT(results[0].at("loads").back().at("frames").at("missed"), 0);
    const Json& light_load = results[1].at("loads").at(0);
    EXPECT_EQ(light_load.at("loss"), 0);
    EXPECT_GT(light_load.at("p99_us"), 1'000) << "latency includes the wait in the ring";
}

TEST(bench_forward, says_what_the_modelled_nic_leaves_out) {
    const Finished run = forward_bench({"--nic-model", "throughput"});
    ASSERT_EQ(run.status, 0) << run.err;
    EXPECT_NE(run.out.find("zero-loss throughput"), std::string::npos) << run.out;
    EXPECT_NE(run.out.find("the driver, PCIe"), std::string::npos) << run.out;
    EXPECT_EQ(run.out.find("p99"), std::string::npos) << run.out;
}

TEST(bench_forward, prints_a_table_for_people) {
    const Finished run = forward_bench({"--ingress", "fabric", "--payload", "100"});
    ASSERT_EQ(run.status, 0) << run.err;
    EXPECT_NE(run.out.find("whole router"), std::string::npos) << run.out;
    EXPECT_NE(run.out.find("goal: at least 2.00"), std::string::npos) << run.out;
    EXPECT_NE(run.err.find("repetition 1 of 1"), std::string::npos) << run.err;
}

TEST(bench_forward, leaves_testpmd_out_where_there_is_none) {
    const Finished run = bench({"--agents",
                                "1000",
                                "--seconds",
                                "0.01",
                                "--repeat",
                                "1",
                                "--testpmd",
                                "no-such-testpmd",
                                "--json"});
    ASSERT_EQ(run.status, 0) << run.err;
    const Json report = Json::parse(run.out);
    EXPECT_FALSE(report["rows"].contains("testpmd_io"));
    EXPECT_NE(report["notes"].dump().find("no no-such-testpmd here"), std::string::npos);
}

// With what the machine has: one repetition, which runs each mode once.
TEST(bench_forward, measures_an_installed_testpmd_that_answers_in_time) {
    const Finished run =
        bench({"--agents", "1000", "--seconds", "0.04", "--repeat", "1", "--json"});
    ASSERT_EQ(run.status, 0) << run.err;
    const Json report = Json::parse(run.out);
    if (report["notes"].dump().find("no dpdk-testpmd here") != std::string::npos) {
        EXPECT_FALSE(report["rows"].contains("testpmd_io"));
        GTEST_SKIP() << "needs dpdk-testpmd (Debian: dpdk-dev)";
    }
    for (const char* const row :
         {"testpmd_io", "testpmd_macswap", "testpmd_5tswap", "testpmd_csum"}) {
        ASSERT_TRUE(report["rows"].contains(row)) << row;
        EXPECT_GT(report["rows"][row]["mframes_per_s"].get<double>(), 0) << row;
    }
    EXPECT_GT(report["ratios"]["rate_to_csum"]["value"].get<double>(), 0);
}

TEST(bench_forward, says_why_l3fwd_is_left_out) {
    const Json report = figures({"--l3fwd", "/bin/echo"});
    EXPECT_FALSE(report["rows"].contains("l3fwd_exact"));
    EXPECT_NE(report["notes"].dump().find("/bin/echo does not answer"), std::string::npos);
}

TEST(bench_forward, fails_if_the_reference_does_not_answer) {
    const Finished run = forward_bench({"--reference-worker", "/bin/false"});
    EXPECT_EQ(run.status, 1);
    EXPECT_NE(run.err.find("/bin/false does not answer"), std::string::npos) << run.err;
}

TEST(bench_forward, refuses_what_it_does_not_know) {
    EXPECT_EQ(forward_bench({"--ingress", "sideways"}).status, 2);
    EXPECT_EQ(forward_bench({"--payload", "1401"}).status, 2);
    EXPECT_EQ(forward_bench({"--variants", "tags,other"}).status, 2);
    EXPECT_EQ(forward_bench({"--vector-lanes", "4"}).status, 2);
    EXPECT_EQ(forward_bench({"--rx-rings", "512,0"}).status, 2);
    EXPECT_EQ(forward_bench({"--pause-us", "10000"}).status, 2);
    EXPECT_EQ(bench({"--no-such-option"}).status, 2);
    EXPECT_EQ(bench({"--help"}).status, 0);
}

}  // namespace
}  // namespace posthaste
