// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/forward_run.h"

#include <rte_cycles.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <functional>
#include <optional>
#include <vector>

#include "tools/benchmark/overload.h"
#include "tools/benchmark/testpmd.h"

namespace posthaste::tools {

namespace {

constexpr double kFanOutRate = 29;   // Mframes/s to 16 receivers each: the same, as published
constexpr double kRivalRate = 12.5;  // Mframes/s: a hardware message router, as published

// One of the contenders that are measured in turn. A repetition returns nanoseconds per frame.
struct Contestant {
    std::string key;
    std::string title;
    std::function<tl::expected<double, std::string>()> repetition;
};

class ForwardRun {
  public:
    ForwardRun(const ForwardPlan& plan, unsigned other_core, Rig& rig)
        : plan_(plan),
          options_(plan.options),
          other_core_(other_core),
          rig_(rig),
          cycles_(static_cast<std::uint64_t>(*options_.seconds *
                                             static_cast<double>(rte_get_tsc_hz()))) {
        add_scenarios();
        add_parts();
        add_testpmd();
    }

    tl::expected<Report, std::string> run();

  private:
    void add_scenarios();
    void add_parts();
    void add_testpmd();
    void add_ratios();
    void add_ratios_to_testpmd();
    void add_stages(std::size_t scenario);
    void add_settings();

    const ForwardPlan& plan_;
    const ForwardOptions& options_;
    unsigned other_core_;
    Rig& rig_;
    std::uint64_t cycles_;
    std::optional<OverloadRun> overload_;
    std::vector<Contestant> contestants_;  // the scenarios first, in their order
    Report report_;
};

void ForwardRun::add_scenarios() {
    const std::vector<Scenario>& scenarios = rig_.scenarios();
    for (std::size_t i = 0; i < scenarios.size(); ++i) {
        contestants_.push_back({scenarios[i].key, scenarios[i].title, [this, i] {
                                    rig_.select(i);
                                    rig_.warm_up(cycles_);
                                    return rig_.forward(cycles_).ns_per_frame();
                                }});
    }
    if (options_.overload) {
        const std::size_t first = scenarios.size() - (options_.one_priority ? 2 : 3);
        overload_.emplace(rig_, first, cycles_, !options_.one_priority);
        contestants_[first].repetition = [this] { return overload_->highest(); };
        contestants_[first + 1].repetition = [this] { return overload_->overloaded(); };
        if (!options_.one_priority) {
            contestants_[first + 2].repetition = [this] {
                return overload_->overloaded_with_one_priority();
            };
        }
    }
    if (options_.ingress == "edge" && options_.senders == "one") {
        report_.notes.emplace_back(
            "All frames come from one agent, which a router looks up once for those in a row.");
    }
}

void ForwardRun::add_parts() {
    contestants_.push_back({"io", "receive, write, send", [this] {
                                rig_.select(0);
                                return rig_.pass(cycles_).ns_per_frame();
                            }});
    contestants_.push_back({"generator", "write, which all above include", [this] {
                                rig_.select(0);
                                return rig_.generate(cycles_ / 4).ns_per_frame();
                            }});
}

void ForwardRun::add_testpmd() {
    if (options_.testpmd == "off") {
        return;
    }
    const auto program = find_program(options_.testpmd);
    if (!program.has_value()) {
        report_.notes.push_back("no " + options_.testpmd +
                                " here (Debian: dpdk-dev): its rows left out");
        return;
    }
    TestpmdOptions testpmd;
    testpmd.program = *program;
    testpmd.core = options_.core;
    testpmd.other_core = other_core_;
    testpmd.frame_bytes = rig_.frame_bytes();
    testpmd.hugepages = options_.hugepages;
    testpmd.burst = *options_.burst;
    testpmd.seconds = *options_.seconds;
    const auto add = [this, &testpmd](std::string key, std::string title, std::string_view mode) {
        contestants_.push_back(
            {std::move(key), std::move(title), [testpmd, mode] {
                 return run_testpmd(testpmd, mode).map([](double frames) { return 1e9 / frames; });
             }});
    };
    for (const std::string_view mode : kTestpmdModes) {
        if (!options_.has_requests() || mode == "io" || mode == "csum") {
            add("testpmd_" + std::string(mode), "testpmd " + std::string(mode), mode);
        }
    }
    if (options_.workers == 2) {
        testpmd.two_cores = true;
        add("testpmd_csum_two_cores", "testpmd csum, two cores", "csum");
    }
    report_.notes.emplace_back(
        "testpmd does not write its frames: they stay what its txonly mode made of them once. "
        "Its csum mode sums the IPv4 header; the UDP checksum of those frames is absent.");
}

// Measured in turn, so that noise affects all of them.
tl::expected<Report, std::string> ForwardRun::run() {
    for (const Contestant& contestant : contestants_) {
        report_.rows.push_back({contestant.key, contestant.title, {}});
    }
    for (unsigned i = 0; i < options_.repeat; ++i) {
        for (std::size_t c = 0; c < contestants_.size(); ++c) {
            const auto ns = contestants_[c].repetition();
            if (!ns.has_value()) {
                return tl::unexpected(ns.error());
            }
            report_.rows[c].ns.push_back(*ns);
        }
        std::fprintf(stderr, "forward: repetition %u of %u\n", i + 1, options_.repeat);
    }
    for (std::size_t i = 0; i < rig_.scenarios().size(); ++i) {
        report_.rows[i].fast_path = fast_path_share(rig_.counters(i));
        add_stages(i);
    }
    add_ratios();  // after the stages: it counts instructions in slow motion
    add_ratios_to_testpmd();
    add_settings();
    return report_;
}

void ForwardRun::add_ratios() {
    const bool has_goals = !options_.has_requests();
    report_.ratios.push_back({"rate_to_hardware",
                              "rate to 12.5 Mframes/s, a hardware message router's",
                              report_.rows[0].millions_per_s() / kRivalRate,
                              has_goals ? 2.0 : 0});
    rig_.select(0);
    report_.ratios.push_back({"own_instructions",
                              "instructions for a frame beside receiving, writing and sending it",
                              rig_.own_instructions(),
                              has_goals ? 220.0 : 0,
                              true});
    for (const Comparison& each : plan_.comparisons) {
        report_.ratios.push_back({each.key,
                                  each.title,
                                  median_ratio(*report_.row(each.upper), *report_.row(each.lower)),
                                  each.goal,
                                  each.at_most});
    }
    if (options_.address == "all") {
        report_.ratios.push_back({"copies_rate",
                                  "frames sent to all who have a capability, to 29 Mframes/s",
                                  report_.row("capability")->millions_per_s() / kFanOutRate,
                                  1});
    }
    if (overload_) {
        overload_->add_results(report_);
    }
}

void ForwardRun::add_ratios_to_testpmd() {
    const Row* const csum = report_.row("testpmd_csum");
    if (csum == nullptr) {
        return;
    }
    const bool in_cache = options_.agents <= 1'000 && options_.senders == "one";
    report_.ratios.push_back({"rate_to_csum",
                              "rate to testpmd csum's",
                              median_ratio(*csum, report_.rows[0]),
                              options_.has_requests() ? 0
                              : in_cache              ? 0.8
                                                      : 0.5});
    if (const Row* const two = report_.row("testpmd_csum_two_cores"); two != nullptr) {
        const double gain = median_ratio(*csum, *two);
        report_.ratios.push_back({"testpmd_gain", "testpmd on two cores: gain over one", gain});
        report_.ratios.push_back({"gain_to_testpmd",
                                  "two workers: gain, to testpmd's gain",
                                  median_ratio(report_.rows[0], *report_.row("two_workers")) / gain,
                                  0.9});
    }
}

// The table has the stages only if there are few scenarios.
void ForwardRun::add_stages(std::size_t scenario) {
    constexpr std::size_t kFewScenarios = 6;
    const Scenario& of = rig_.scenarios()[scenario];
    const dataplane::WorkerCounters& counters = rig_.counters(scenario);
    const std::string prefix = scenario == 0 ? "" : of.key + "_";
    const double ns = 1e9 / static_cast<double>(rte_get_tsc_hz());
    const auto received = static_cast<double>(
        counters.stage[static_cast<std::size_t>(dataplane::Stage::receive)].frames.read());
    std::string stages =
        "stages of \"" + of.title + "\", ns per frame received (means of timed bursts):";
    for (unsigned i = 0; i < dataplane::kStageCount; ++i) {
        const double cost = static_cast<double>(counters.stage[i].cycles.read()) * ns / received;
        std::array<char, 64> text;
        std::snprintf(text.data(), text.size(), " %s %.1f", dataplane::kStageNames[i].data(), cost);
        stages += text.data();
        report_.more[prefix + "stages_ns"][std::string(dataplane::kStageNames[i])] = cost;
    }
    if (scenario == 0 || rig_.scenarios().size() <= kFewScenarios) {
        report_.notes.push_back(stages);
    }
    if (of.traffic.has(Purpose::request)) {
        report_.more["flow_cache_hits_per_frame"][of.key] =
            static_cast<double>(counters.capability.remembered.read()) /
            static_cast<double>(counters.port[kIngressPort].received.read());
    }
}

// Those of the plain scenario, and what each other one adds to them. The table does not list the
// keys of 32 ports.
void ForwardRun::add_settings() {
    const std::vector<Scenario>& scenarios = rig_.scenarios();
    const std::vector<std::string> plain = settings_of(scenarios[0].config);
    report_.more["settings"] = plain;
    report_.notes.emplace_back("settings that differ from the defaults:");
    for (const std::string& setting : plain) {
        report_.notes.push_back("  " + setting);
    }
    const auto is_plain = [&plain](const std::string& setting) {
        return std::ranges::find(plain, setting) != plain.end();
    };
    for (const Scenario& scenario : scenarios) {
        std::vector<std::string> added = settings_of(scenario.config);
        std::erase_if(added, is_plain);
        if (added.empty()) {
            continue;
        }
        report_.more["added_settings"][scenario.key] = added;
        controlplane::Config others = scenario.config;
        std::string line = "  " + scenario.key + ":";
        if (others.ports.size() == controlplane::kPortsMax) {
            others.ports.resize(scenarios[0].config.ports.size());
            line += " " + std::to_string(controlplane::kPortsMax) + " ports;";
        }
        for (const std::string& setting : settings_of(others)) {
            line += is_plain(setting) ? "" : " " + setting + ";";
        }
        line.pop_back();
        report_.notes.push_back(line);
    }
}

}  // namespace

tl::expected<Report, std::string> run_plan(const ForwardPlan& plan, unsigned other_core, Rig& rig) {
    return ForwardRun(plan, other_core, rig).run();
}

}  // namespace posthaste::tools
