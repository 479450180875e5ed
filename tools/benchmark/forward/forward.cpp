// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/forward/forward.h"

#include <rte_eal.h>

#include <CLI/CLI.hpp>
#include <format>
#include <vector>

#include "dataplane/fast_path/fast_path.h"
#include "tools/benchmark/common/eal.h"
#include "tools/benchmark/common/machine.h"
#include "tools/benchmark/common/report.h"
#include "tools/benchmark/forward/forward_json.h"
#include "tools/benchmark/forward/forward_plan.h"
#include "tools/benchmark/forward/forward_run.h"
#include "tools/benchmark/forward/plain_loops.h"
#include "tools/benchmark/forward/replay_files.h"
#include "tools/benchmark/forward/rig.h"
#include "tools/benchmark/forward/slices.h"
#include "tools/benchmark/forward/variants.h"

namespace posthaste::tools {

namespace {

std::string heading_of(const ForwardOptions& options) {
    std::string heading = std::format(
        "forward: {} agents, uniform, {} to {}, IPv{}, {} sender{}, bursts of {}, "
        "{} byte payload, {} checksums, {} pages\n"
        "{} repetitions of {:.2f} s in slices of {:.0f} ms, core {}, {}",
        options.agents,
        options.ingress,
        options.egress,
        options.ip,
        options.senders,
        options.senders == "one" ? "" : "s",
        *options.burst,
        *options.payload,
        options.checksums == "nic" ? "NIC" : "software",
        options.hugepages ? "2 MiB" : "4 KiB",
        options.repeat,
        *options.seconds,
        1e3 * Schedule::sliced(options.repeat, *options.seconds).seconds,
        options.core,
        options.vector_lanes == 16  ? "vectors of 16 frames (AVX-512)"
        : options.vector_lanes == 8 ? "vectors of 8 frames (AVX2)"
                                    : "no fast path");
    if (dataplane::widest_vector_lanes() < 16) {
        heading += "; this CPU lacks AVX-512";
    }
    if (options.has_requests()) {
        heading += "\nrequests, replies and ACKs in equal parts; " +
                   std::to_string(options.capabilities) + " capabilities of " +
                   std::to_string(options.providers) + " providers";
    }
    return heading;
}

// Options that choose the router's settings, the frames, and further rows.
void add_scenario_options(CLI::App& command, ForwardOptions& options) {
    command.add_option("--ini", options.ini, "router configuration file (optional)")
        ->check(CLI::ExistingFile)
        ->take_last();
    command
        .add_option("--traffic",
                    options.traffic,
                    "messages to agents; or requests to capabilities, each a new conversation, "
                    "with replies and ACKs, each frame from another sender")
        ->capture_default_str()
        ->check(CLI::IsMember({"messages", "requests"}));
    std::vector<std::string> names = {"all"};
    for (const Variant& variant : all_variants()) {
        names.emplace_back(variant.name);
    }
    command
        .add_option("--variants",
                    options.variants,
                    "also measure these variants of --traffic requests, separated by commas; "
                    "without a name: all")
        ->expected(0, -1)
        ->default_str("all")
        ->delimiter(',')
        ->check(CLI::IsMember(names));
    command
        .add_option("--workers",
                    options.workers,
                    "2: also measure two workers on two cores, and testpmd on two")
        ->capture_default_str()
        ->check(CLI::Range(1U, 2U));
    command.add_flag(
        "--one-priority",
        options.one_priority,
        "with --overload: all messages have normal priority, as those of the client libraries");
    command.add_flag("--overload",
                     options.overload,
                     "also measure loss at 90% to 110% of the peak load, and throughput at twice "
                     "the peak, with one priority and with mixed priorities");
    command.add_flag("--identity",
                     options.identity,
                     "also measure an edge port that requires keys, and one that requires tags");
}

// Options that choose what the router is compared with, and how it runs.
void add_comparison_options(CLI::App& command, ForwardOptions& options) {
    command
        .add_option("--checksums",
                    options.checksums,
                    "nic: frames arrive with verified checksums, as l3fwd always assumes; a "
                    "further row then verifies them in software")
        ->capture_default_str()
        ->check(CLI::IsMember({"software", "nic"}));
    command
        .add_option("--sizes",
                    options.sizes,
                    "also measure routers with these smaller numbers of agents, and l3fwd with as "
                    "many flows, separated by commas")
        ->delimiter(',')
        ->check(CLI::Range(1U, 50'000'000U));
    command.add_option(
        "--l3fwd", options.l3fwd, "DPDK's l3fwd, as tools/bench forward compiles it; or off");
    command
        .add_option("--reference-worker",
                    options.reference_worker,
                    "forward-worker of another build, which runs each scenario, too")
        ->check(CLI::ExistingFile);
    command
        .add_option("--vector-lanes",
                    options.vector_lanes,
                    "frames in a vector: 8 for AVX2, 16 for AVX-512; 0: the most that the CPU has")
        ->capture_default_str()
        ->check(CLI::IsMember({0U, 8U, 16U}));
    command
        .add_option("--counted-frames",
                    options.counted_frames,
                    "frames whose instructions are counted; 0: none")
        ->capture_default_str()
        ->check(CLI::Range(0U, 100'000U))
        ->take_last();
}

void add_nic_options(CLI::App& command, ForwardOptions& options) {
    command
        .add_option("--nic-model",
                    options.nic_model,
                    "measure on a modelled NIC: zero-loss throughput, or (full) also latency by "
                    "offered load; auto: full for the request mix, --rx-rings or --pause-us")
        ->capture_default_str()
        ->check(CLI::IsMember({"auto", "off", "throughput", "full"}));
    command
        .add_option("--rx-rings",
                    options.rx_rings,
                    "receive ring sizes of the modelled NIC, separated by commas and rounded up to "
                    "powers of two; --overload uses the first; default: each build's size for NICs")
        ->delimiter(',')
        ->check(CLI::Range(32U, 32'768U));
    command
        .add_option("--pause-us",
                    options.pauses_us,
                    "on the modelled NIC, pause the worker for this many microseconds every 10 ms; "
                    "separate several values by commas")
        ->delimiter(',')
        ->check(CLI::Range(0U, 4'000U));
    command
        .add_option("--trial-ms",
                    options.trial_ms,
                    "length of a trial on the modelled NIC; default: one slice")
        ->check(CLI::Range(10U, 10'000U));
}

ForwardOptions with_nic_model(ForwardOptions options) {
    if (options.nic_model == "auto") {
        const bool wanted =
            options.has_requests() || !options.rx_rings.empty() || !options.pauses_us.empty();
        options.nic_model = wanted ? "full" : "off";
    }
    return options;
}

std::expected<ForwardOptions, std::string> with_vector_lanes(ForwardOptions options) {
    const unsigned widest = dataplane::widest_vector_lanes();
    if (options.vector_lanes > widest) {
        return std::unexpected("--vector-lanes: this CPU has at most " + std::to_string(widest));
    }
    options.vector_lanes = options.vector_lanes == 0 ? widest : options.vector_lanes;
    return options;
}

}  // namespace

void add_forward(CLI::App& app, ForwardOptions& options) {
    CLI::App* const command = app.add_subcommand("forward",
                                                 "One worker between two net_null ports, real "
                                                 "headers written into every frame, compared with "
                                                 "l3fwd and dpdk-testpmd");
    const auto add = [command](const char* name, auto& value, const char* help) {
        return command->add_option(name, value, help)->capture_default_str();
    };
    add_scenario_options(*command, options);
    add_comparison_options(*command, options);
    add_nic_options(*command, options);
    add("--agents", options.agents, "agents in the table")->check(CLI::Range(1U, 50'000'000U));
    command
        ->add_option("--seconds", options.seconds, "length of one repetition: 1, with variants 0.2")
        ->check(CLI::Range(0.01, 60.0));
    add("--repeat", options.repeat, "repetitions per row; the median is reported")
        ->check(CLI::Range(1U, 101U));
    command
        ->add_option("--burst",
                     options.burst,
                     "frames that a worker receives at once; default: [dataplane] burst")
        ->check(CLI::Range(1U, 64U));
    command
        ->add_option("--payload",
                     options.payload,
                     "bytes after the 64-byte header: 0, of requests and replies 100")
        ->check(CLI::Range(0U, 1'400U));
    add("--ingress",
        options.ingress,
        "edge looks up destination and source, fabric the destination only")
        ->check(CLI::IsMember({"edge", "fabric"}));
    add("--egress", options.egress, "fabric: the receivers are at another router")
        ->check(CLI::IsMember({"edge", "fabric"}));
    add("--ip", options.ip, "IP version")->check(CLI::IsMember({4U, 6U}));
    add("--senders",
        options.senders,
        "one agent sends all frames; or many: each frame comes from another agent, and half of the "
        "agents send")
        ->check(CLI::IsMember({"one", "many"}));
    add("--testpmd",
        options.testpmd,
        "testpmd binary to compare with, in the modes io, macswap, 5tswap, csum; or off");
    add("--address",
        options.address,
        "any, all: also measure frames to any or all providers of capabilities")
        ->check(CLI::IsMember({"agent", "any", "all"}));
    add("--strategy", options.strategy, "load-balancing strategy for --address any")
        ->check(CLI::IsMember({"sticky", "priority", "weighted", "least-loaded"}));
    add("--capabilities", options.capabilities, "number of capabilities")
        ->check(CLI::Range(1U, 1'000'000U));
    add("--providers",
        options.providers,
        "providers per capability; 0: 1000 for any, 16 for all, 100 for requests")
        ->check(CLI::Range(0U, 1'000'000U));
    add("--record",
        options.record,
        "only write a capture of the traffic and a store of its agents into this folder, and print "
        "the options")
        ->check(CLI::ExistingDirectory);
    add("--replay-frames", options.replay_frames, "frames in that capture")
        ->check(CLI::Range(64U, 8'000'000U));
    add("--core", options.core, "CPU core to run on");
    command->add_flag("--hugepages",
                      options.hugepages,
                      "tables and frames in hugepages, the heap in transparent ones");
    command->add_flag("--json", options.json, "print JSON instead of a table");
}

std::expected<std::string, std::string> run_forward(const ForwardOptions& given) {
    const auto plan = with_vector_lanes(with_nic_model(given)).and_then(plan_forward);
    if (!plan.has_value()) {
        return std::unexpected(plan.error());
    }
    const ForwardOptions& options = plan->options;
    if (!options.record.empty()) {
        return write_replay_files(options.record,
                                  plan->rig.population,
                                  plan->rig.scenarios[0].traffic,
                                  options.replay_frames)
            .transform([&options] { return options_of(options).dump(2) + "\n"; });
    }
    const unsigned other_core = other_processor(options.core);  // before EAL pins this thread
    if (options.workers == 2 && other_core == options.core) {
        return std::unexpected(std::string("--workers 2 needs two CPUs"));
    }
    const auto second_core = options.workers == 2 ? std::optional(other_core) : std::nullopt;
    const std::uint64_t bytes =
        plan->rig.eal_bytes() +
        (options.has_requests() ? plain_loops_bytes(plan->rig.population) : 0);
    if (auto started = start_eal(options.core, options.hugepages, bytes, second_core);
        !started.has_value()) {
        return std::unexpected(started.error());
    }
    auto rig = Rig::open(plan->rig);
    if (!rig.has_value()) {
        return std::unexpected(rig.error());
    }
    auto report = run_plan(*plan, other_core, **rig);
    if (!report.has_value()) {
        return std::unexpected(report.error());
    }
    if (auto closed = (*rig)->close(); !closed.has_value()) {
        return std::unexpected(closed.error());
    }
    rig->reset();
    rte_eal_cleanup();
    report->heading = heading_of(options);
    report->options = options_of(options);
    return options.json ? json_of(*report) : table_of(*report);
}

}  // namespace posthaste::tools
