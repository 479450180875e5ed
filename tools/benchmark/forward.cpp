// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/forward.h"

#include <rte_cycles.h>
#include <rte_eal.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <cstdio>
#include <functional>
#include <optional>
#include <vector>

#include "tools/benchmark/eal.h"
#include "tools/benchmark/machine.h"
#include "tools/benchmark/report.h"
#include "tools/benchmark/rig.h"
#include "tools/benchmark/testpmd.h"

namespace posthaste::tools {

namespace {

constexpr double kFanOutRate = 29;   // Mframes/s to 16 receivers each: the same, as published
constexpr double kRivalRate = 12.5;  // Mframes/s: a hardware message router, as published

double ns_per_frame(const Rig::Turned& turned) {
    return static_cast<double>(turned.cycles) * 1e9 / static_cast<double>(rte_get_tsc_hz()) /
           static_cast<double>(turned.frames);
}

RigOptions rig_options(const ForwardOptions& options) {
    RigOptions made;
    made.agents = options.agents;
    made.burst = options.burst;
    made.payload = options.payload;
    made.edge = options.ingress == "edge";
    made.ipv6 = options.ip == 6;
    made.remote = options.egress == "fabric";
    made.many_senders = options.senders == "many";
    made.identity = options.identity;
    made.capabilities = options.capabilities;
    if (options.address == "any") {
        made.addressing = routing::Addressing::capability_any;
        made.providers = 1'000;
    } else if (options.address == "all") {
        made.addressing = routing::Addressing::capability_all;
        made.providers = 16;
    }
    if (options.providers != 0) {
        made.providers = options.providers;
    }
    made.providers = std::min(made.providers, options.agents);
    made.strategy = static_cast<routing::Strategy>(
        std::ranges::find(routing::kStrategyNames, options.strategy) -
        routing::kStrategyNames.begin());
    return made;
}

// One of the contenders that are measured in turn. A repetition returns nanoseconds per frame.
struct Contestant {
    std::string key;
    std::string title;
    std::function<tl::expected<double, std::string>()> repetition;
};

class Forward {
  public:
    // `other_core`: for testpmd's command line.
    Forward(const ForwardOptions& options, unsigned other_core, Rig& rig)
        : options_(options),
          other_core_(other_core),
          rig_(rig),
          cycles_(
              static_cast<std::uint64_t>(options.seconds * static_cast<double>(rte_get_tsc_hz()))) {
        add_own();
        add_testpmd();
    }

    tl::expected<Report, std::string> run();

  private:
    void add_router(const std::string& key, const std::string& title, Traffic traffic);
    void add_own();
    void add_testpmd();
    void add_ratios(Report& report) const;
    void add_stages(Report& report,
                    Traffic traffic,
                    const std::string& key,
                    const std::string& whose) const;
    void add_facts(Report& report) const;

    const ForwardOptions& options_;
    unsigned other_core_;
    Rig& rig_;
    std::uint64_t cycles_;
    std::vector<Contestant> contestants_;
    std::vector<std::string> notes_;
};

void Forward::add_router(const std::string& key, const std::string& title, Traffic traffic) {
    contestants_.push_back(
        {key, title, [this, traffic] { return ns_per_frame(rig_.forward(cycles_, traffic)); }});
}

void Forward::add_own() {
    add_router("router", "whole router", Traffic::agents);
    contestants_.push_back(
        {"io", "receive, write, send", [this] { return ns_per_frame(rig_.pass(cycles_)); }});
    contestants_.push_back({"generator", "write, which all above include", [this] {
                                return ns_per_frame(rig_.generate(cycles_ / 4));
                            }});
    if (options_.ingress == "edge" && options_.senders == "one") {
        notes_.emplace_back(
            "All frames come from one agent, which a router looks up once for those in a row.");
    } else {
        notes_.emplace_back("The goals are for frames that all come from one agent.");
    }
    if (options_.identity) {
        add_router("keyed", "whole router, identity = key", Traffic::keyed);
        add_router("tagged", "whole router, source_check = tag", Traffic::tagged);
    }
    if (options_.address == "all") {
        add_router("capability", "whole router, to all, per copy", Traffic::offered);
    } else if (options_.address == "any") {
        add_router("capability", "whole router, to any", Traffic::offered);
        add_router("capability_anew",
                   "whole router, to any, each frame a new conversation",
                   Traffic::offered_anew);
        add_router("capability_matched",
                   "whole router, to any, name matched by a pattern",
                   Traffic::matched);
    }
}

void Forward::add_testpmd() {
    if (options_.testpmd == "off") {
        return;
    }
    const auto program = find_program(options_.testpmd);
    if (!program.has_value()) {
        notes_.push_back("no " + options_.testpmd + " here (Debian: dpdk-dev): its rows left out");
        return;
    }
    TestpmdOptions testpmd;
    testpmd.program = *program;
    testpmd.core = options_.core;
    testpmd.other_core = other_core_;
    testpmd.frame_bytes = rig_.frame_bytes();
    testpmd.hugepages = options_.hugepages;
    testpmd.burst = options_.burst;
    testpmd.seconds = options_.seconds;
    for (const std::string_view mode : kTestpmdModes) {
        contestants_.push_back(
            {"testpmd_" + std::string(mode),
             "testpmd " + std::string(mode),
             [testpmd, mode]() -> tl::expected<double, std::string> {
                 return run_testpmd(testpmd, mode).map([](double frames) { return 1e9 / frames; });
             }});
    }
    notes_.emplace_back(
        "testpmd does not write its frames: they stay what its txonly mode made of them once. "
        "Its csum mode sums the IPv4 header; the UDP checksum of those frames is absent.");
}

// Measured in turn, so that noise affects all of them.
tl::expected<Report, std::string> Forward::run() {
    Report report;
    for (const Contestant& contestant : contestants_) {
        report.rows.push_back({contestant.key, contestant.title, {}});
    }
    for (unsigned i = 0; i < options_.repeat; ++i) {
        for (std::size_t c = 0; c < contestants_.size(); ++c) {
            const auto ns = contestants_[c].repetition();
            if (!ns.has_value()) {
                return tl::unexpected(ns.error());
            }
            report.rows[c].ns.push_back(*ns);
        }
        std::fprintf(stderr, "forward: repetition %u of %u\n", i + 1, options_.repeat);
    }
    report.notes = notes_;
    add_facts(report);  // before add_ratios(), which counts instructions in slow motion
    add_ratios(report);
    return report;
}

void Forward::add_ratios(Report& report) const {
    const Row& whole = *report.row("router");
    report.ratios.push_back({"rate_to_hardware",
                             "rate to 12.5 Mframes/s, a hardware message router's",
                             whole.millions_per_s() / kRivalRate,
                             2,
                             false});
    report.ratios.push_back({"own_instructions",
                             "instructions for a frame beside receiving, writing and sending it",
                             rig_.own_instructions(Traffic::agents),
                             220,
                             true});
    if (options_.address == "any") {
        report.ratios.push_back(
            {"rate_to_agents",
             "rate of frames to any with a capability to that of frames to agents",
             median_ratio(whole, *report.row("capability")),
             0.75,
             false});
        report.ratios.push_back({"new_conversations_to_agents",
                                 "the same where each frame begins a conversation",
                                 median_ratio(whole, *report.row("capability_anew")),
                                 0.25,
                                 false});
    } else if (options_.address == "all") {
        report.ratios.push_back({"copies_rate",
                                 "frames sent to all who have a capability, to 29 Mframes/s",
                                 report.row("capability")->millions_per_s() / kFanOutRate,
                                 1,
                                 false});
    }
    if (options_.identity) {
        report.ratios.push_back({"keyed_rate",
                                 "rate with identity = key to that without",
                                 median_ratio(whole, *report.row("keyed")),
                                 1,
                                 false});
        report.ratios.push_back({"tagged_rate",
                                 "rate with tags to that without",
                                 median_ratio(whole, *report.row("tagged")),
                                 0.6,
                                 false});
    }
    if (const Row* csum = report.row("testpmd_csum"); csum != nullptr) {
        report.ratios.push_back(
            {"rate_to_csum", "rate to testpmd csum's", median_ratio(*csum, whole), 0.5, false});
    }
}

void Forward::add_stages(Report& report,
                         Traffic traffic,
                         const std::string& key,
                         const std::string& whose) const {
    const double ns = 1e9 / static_cast<double>(rte_get_tsc_hz());
    std::string stages = "stages " + whose + ", ns per frame received (means of timed bursts):";
    const auto& timed = rig_.counters(traffic).stage;
    const auto received = static_cast<double>(
        timed[static_cast<std::size_t>(dataplane::Stage::receive)].frames.read());
    for (unsigned i = 0; i < dataplane::kStageCount; ++i) {
        const double cost = static_cast<double>(timed[i].cycles.read()) * ns / received;
        std::array<char, 64> text;
        std::snprintf(text.data(), text.size(), " %s %.1f", dataplane::kStageNames[i].data(), cost);
        stages += text.data();
        report.more[key][std::string(dataplane::kStageNames[i])] = cost;
    }
    report.notes.push_back(stages);
}

void Forward::add_facts(Report& report) const {
    if (options_.address != "agent") {
        add_stages(report, Traffic::offered, "capability_stages_ns", "to capabilities");
    }
    if (options_.address == "any") {
        add_stages(report,
                   Traffic::offered_anew,
                   "capability_anew_stages_ns",
                   "where each begins a conversation");
    }
    add_stages(report, Traffic::agents, "stages_ns", "of the router");
}

nlohmann::ordered_json options_of(const ForwardOptions& options) {
    return {{"agents", options.agents},
            {"ingress", options.ingress},
            {"egress", options.egress},
            {"ip", options.ip},
            {"senders", options.senders},
            {"burst", options.burst},
            {"payload_bytes", options.payload},
            {"core", options.core},
            {"hugepages", options.hugepages},
            {"repeat", options.repeat},
            {"seconds", options.seconds},
            {"address", options.address},
            {"strategy", options.strategy},
            {"capabilities", options.capabilities},
            {"providers", rig_options(options).providers}};
}

std::string heading_of(const ForwardOptions& options) {
    std::array<char, 256> text;
    std::snprintf(text.data(),
                  text.size(),
                  "forward: %u agents, uniform, %s to %s, IPv%u, %s sender%s, bursts of %u, "
                  "%u byte payload, checksum on, %s pages\n"
                  "%u repetitions of %.2f s, core %u",
                  options.agents,
                  options.ingress.c_str(),
                  options.egress.c_str(),
                  options.ip,
                  options.senders.c_str(),
                  options.senders == "one" ? "" : "s",
                  options.burst,
                  options.payload,
                  options.hugepages ? "2 MiB" : "4 KiB",
                  options.repeat,
                  options.seconds,
                  options.core);
    return text.data();
}

}  // namespace

void add_forward(CLI::App& app, ForwardOptions& options) {
    CLI::App* const command = app.add_subcommand("forward",
                                                 "One worker between two net_null ports, real "
                                                 "headers written into every frame, in turn with "
                                                 "dpdk-testpmd");
    const auto add = [command](const char* name, auto& value, const char* help) {
        return command->add_option(name, value, help)->capture_default_str();
    };
    add("--agents", options.agents, "agents in the table")->check(CLI::Range(1U, 50'000'000U));
    add("--seconds", options.seconds, "length of one repetition")->check(CLI::Range(0.01, 60.0));
    add("--repeat", options.repeat, "repetitions of each; the medians count")
        ->check(CLI::Range(1U, 101U));
    add("--burst", options.burst, "frames that a worker receives at once")
        ->check(CLI::Range(1U, 64U));
    add("--payload", options.payload, "bytes after the 64-byte header")
        ->check(CLI::Range(0U, 1'400U));
    add("--ingress",
        options.ingress,
        "edge looks up destination and source, fabric the destination only")
        ->check(CLI::IsMember({"edge", "fabric"}));
    add("--egress", options.egress, "fabric: the receivers are at another router")
        ->check(CLI::IsMember({"edge", "fabric"}));
    add("--ip", options.ip, "version of the Internet protocol")->check(CLI::IsMember({4U, 6U}));
    add("--senders",
        options.senders,
        "one agent sends all frames; or many: each frame comes from another agent, and half of the "
        "agents send")
        ->check(CLI::IsMember({"one", "many"}));
    add("--testpmd",
        options.testpmd,
        "the program run beside it in the modes io, macswap, 5tswap, csum; or off");
    add("--address",
        options.address,
        "any, all: also measure frames to any or all providers of capabilities")
        ->check(CLI::IsMember({"agent", "any", "all"}));
    add("--strategy", options.strategy, "of choosing one for any")
        ->check(CLI::IsMember({"sticky", "priority", "weighted", "least-loaded"}));
    add("--capabilities", options.capabilities, "how many there are")
        ->check(CLI::Range(1U, 1'000'000U));
    add("--providers", options.providers, "agents that have each; 0: 1000 for any, 16 for all")
        ->check(CLI::Range(0U, 1'000'000U));
    add("--core", options.core, "processor to run on");
    command->add_flag("--hugepages",
                      options.hugepages,
                      "tables and frames in hugepages, the heap in transparent ones");
    command->add_flag("--identity",
                      options.identity,
                      "also measure an edge port that demands keys, and one that demands tags");
    command->add_flag("--json", options.json, "one JSON object instead of a table");
}

tl::expected<std::string, std::string> run_forward(const ForwardOptions& options) {
    const RigOptions needed = rig_options(options);
    const unsigned other_core = other_processor(options.core);  // before EAL pins this thread
    if (auto started = start_eal(options.core, options.hugepages, Rig::eal_bytes(needed));
        !started.has_value()) {
        return tl::unexpected(started.error());
    }
    auto rig = Rig::open(needed);
    if (!rig.has_value()) {
        return tl::unexpected(rig.error());
    }
    auto report = Forward(options, other_core, **rig).run();
    if (!report.has_value()) {
        return tl::unexpected(report.error());
    }
    if (auto closed = (*rig)->close(); !closed.has_value()) {
        return tl::unexpected(closed.error());
    }
    rig->reset();
    rte_eal_cleanup();
    report->heading = heading_of(options);
    report->options = options_of(options);
    return options.json ? json_of(*report) : table_of(*report);
}

}  // namespace posthaste::tools
