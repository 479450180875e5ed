// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/forward/forward_plan.h"

#include <algorithm>
#include <ranges>
#include <set>
#include <string_view>
#include <utility>

#include "tools/benchmark/forward/forward_json.h"
#include "tools/benchmark/forward/overload.h"
#include "tools/benchmark/forward/variants.h"

namespace posthaste::tools {

namespace {

ForwardOptions with_defaults(ForwardOptions options) {
    const bool requests = options.has_requests();
    if (requests) {
        options.traffic = "requests";
        options.senders = "many";
    }
    options.payload = options.payload.value_or(requests ? 100 : 0);
    options.seconds = options.seconds.value_or(options.variants.empty() ? 1.0 : 0.2);
    if (options.providers == 0) {
        options.providers = requests ? 100 : options.address == "all" ? 16 : 1'000;
    }
    return options;
}

Population population_of(const ForwardOptions& options) {
    Population population{.agents = options.agents,
                          .many_senders = options.senders == "many",
                          .matched_names = options.address == "any"};
    population.capabilities =
        options.has_requests() || options.address != "agent" ? options.capabilities : 0;
    population.providers = std::min(options.providers, population.receivers());
    return population;
}

Scenario plain_scenario(const ForwardOptions& options, controlplane::Config config) {
    const auto role = [](const std::string& word) {
        return word == "edge" ? dataplane::Role::edge : dataplane::Role::fabric;
    };
    Scenario plain{
        .key = std::string(kPlainKey), .title = "whole router", .config = std::move(config)};
    plain.layout.family = options.ip == 6 ? routing::Family::ipv6 : routing::Family::ipv4;
    plain.layout.remote = options.egress == "fabric";
    plain.nic_checksums = options.checksums == "nic";
    plain.vector_lanes = options.vector_lanes;
    plain.config.eal.hugepages = options.hugepages;
    plain.config.dataplane.burst =
        static_cast<std::uint16_t>(options.burst.value_or(plain.config.dataplane.burst));
    plain.config.ports[kIngressPort].role = role(options.ingress);
    plain.config.ports[plain.layout.egress].role = role(options.egress);
    plain.traffic.kinds = options.has_requests()
                              ? request_mix(*options.payload)
                              : std::vector<FrameKind>{{Purpose::message, *options.payload}};
    plain.traffic.strategy = static_cast<routing::Strategy>(
        std::ranges::find(routing::kStrategyNames, options.strategy) -
        routing::kStrategyNames.begin());
    return plain;
}

// A copy of the plain scenario, valid until the next one is added.
Scenario& add_scenario(ForwardPlan& plan, std::string key, std::string title) {
    Scenario scenario = plan.rig.scenarios[0];
    scenario.key = std::move(key);
    scenario.title = std::move(title);
    return plan.rig.scenarios.emplace_back(std::move(scenario));
}

// Compares the rate of the last scenario with that of the plain one.
void compare_rate(ForwardPlan& plan, std::string key, std::string title, double goal) {
    plan.comparisons.push_back({std::move(key),
                                std::move(title),
                                std::string(kPlainKey),
                                plan.rig.scenarios.back().key,
                                goal});
}

void add_main_table(ForwardPlan& plan) {
    if (plan.rig.scenarios[0].nic_checksums) {
        Scenario& scenario = add_scenario(plan, "software_checksums", "with software checksums");
        scenario.in_main_table = true;
        scenario.nic_checksums = false;
        compare_rate(plan, scenario.key + "_rate", scenario.title + ": rate vs plain", 0);
    }
    const std::set sizes(plan.options.sizes.begin(), plan.options.sizes.end());
    for (const std::uint32_t agents : sizes) {
        const std::string count = std::to_string(agents);
        Scenario& scenario = add_scenario(plan, "size_" + count, count + " agents");
        scenario.in_main_table = true;
        scenario.scaled_agents = agents;
        scenario.config.agents.agents_max = agents + 1;
        compare_rate(plan, scenario.key + "_rate", scenario.title + ": rate vs plain", 0);
    }
}

void add_identity(ForwardPlan& plan) {
    add_scenario(plan, "keyed", "whole router, identity = key")
        .config.ports[kIngressPort]
        .identity = controlplane::IdentityMode::key;
    compare_rate(plan, "keyed_rate", "throughput with identity = key vs without", 1);
    add_scenario(plan, "tagged", "whole router, source_check = tag")
        .config.ports[kIngressPort]
        .source_check = dataplane::SourceCheck::tag;
    compare_rate(plan, "tagged_rate", "throughput with tags vs without", 0.6);
}

Scenario& add_to_capabilities(ForwardPlan& plan, std::string key, std::string title) {
    Scenario& scenario = add_scenario(plan, std::move(key), std::move(title));
    scenario.traffic.kinds[0].purpose = Purpose::request;
    scenario.traffic.one_sender = true;
    scenario.traffic.conversations = 30'000;
    return scenario;
}

void add_multicast(ForwardPlan& plan) {
    Scenario& scenario = add_to_capabilities(plan, "capability", "whole router, to all, per copy");
    scenario.traffic.addressing = routing::Addressing::capability_all;
    std::uint16_t& most = scenario.config.capabilities.fan_out_max;
    most = static_cast<std::uint16_t>(std::clamp<std::uint32_t>(
        plan.rig.population.providers, most, dataplane::ForwardingState::kFanOutMax));
}

void add_anycast(ForwardPlan& plan) {
    add_to_capabilities(plan, "capability", "whole router, to any");
    compare_rate(plan, "rate_to_agents", "throughput to a capability vs to an agent", 0.75);
    add_to_capabilities(
        plan, "capability_anew", "whole router, to any, each frame a new conversation")
        .traffic.conversations = 0;
    compare_rate(plan,
                 "new_conversations_to_agents",
                 "the same where each frame begins a conversation",
                 0.25);
    Traffic& matched =
        add_to_capabilities(
            plan, "capability_matched", "whole router, to any, name matched by a pattern")
            .traffic;
    matched.offered = routing::OfferKind::glob;
    matched.kinds[0].extension = Extension::capability_name;
}

// The chosen variants, and those that they are compared with.
void add_variants(ForwardPlan& plan) {
    std::set<std::string_view> wanted(plan.options.variants.begin(), plan.options.variants.end());
    for (const Variant& variant : all_variants() | std::views::reverse) {  // baselines come first
        if (wanted.contains(variant.name)) {
            wanted.insert(variant.baseline);
        }
    }
    for (const Variant& variant : all_variants()) {
        if (!wanted.contains(variant.name) && !wanted.contains("all")) {
            continue;
        }
        plan.rig.scenarios.push_back(scenario_of(variant, plan.rig.scenarios[0]));
        if (variant.baseline.empty()) {
            continue;
        }
        const std::string name(variant.name);
        const std::string baseline(variant.baseline);
        const auto other = std::ranges::find(plan.rig.scenarios, baseline, &Scenario::key);
        const std::string what = variant.by_time ? "time" : "rate";
        plan.comparisons.push_back({name + "_" + what,
                                    std::string(variant.title) + ": " + what + " vs " +
                                        (baseline == kPlainKey ? "plain" : other->title),
                                    variant.by_time ? name : baseline,
                                    variant.by_time ? baseline : name,
                                    variant.goal,
                                    variant.by_time});
    }
}

void add_two_workers(ForwardPlan& plan) {
    controlplane::Config& config = add_scenario(plan, "two_workers", "two workers").config;
    config.dataplane.workers = 2;
    config.ports[kIngressPort].queues = 2;
    compare_rate(plan, "two_workers_gain", "two workers: gain over one", 0);
}

// The key of the default ring has no size in it, since another build may have another default.
void add_modelled_nics(ForwardPlan& plan) {
    const std::vector<unsigned>& rings = plan.options.rx_rings;
    for (const unsigned frames : rings.empty() ? std::vector{0U} : rings) {
        Scenario& scenario = add_scenario(
            plan, frames == 0 ? "nic" : "nic_" + std::to_string(frames), "modelled NIC");
        set_rx_ring(scenario, frames);
        plan.rig.scenarios.insert(plan.rig.scenarios.end() - 1, without_shedding(scenario));
    }
}

}  // namespace

std::expected<ForwardPlan, std::string> plan_forward(const ForwardOptions& given) {
    ForwardPlan plan{.options = with_defaults(given)};
    ForwardOptions& options = plan.options;
    if (options.has_requests() && options.address != "agent") {
        return std::unexpected(std::string("--address needs --traffic messages"));
    }
    if (!options.variants.empty() && options.ingress != "edge") {
        return std::unexpected(std::string("--variants needs --ingress edge"));
    }
    if (!options.sizes.empty() && std::ranges::max(options.sizes) >= options.agents) {
        return std::unexpected(std::string("--sizes must be below --agents"));
    }
    plan.rig.population = population_of(options);
    auto config = bench_config(options.ini, plan.rig.population);
    if (!config.has_value()) {
        return std::unexpected(config.error());
    }
    if (!options.access.empty()) {
        set_access(*config, options.access);
    }
    plan.rig.scenarios.push_back(plain_scenario(options, std::move(*config)));
    if (const std::string why = unapplied_setting(plan.rig.scenarios[0]); !why.empty()) {
        return std::unexpected(why);
    }
    options.burst = plan.rig.scenarios[0].config.dataplane.burst;
    options.providers = plan.rig.population.providers;
    add_main_table(plan);
    if (options.identity) {
        add_identity(plan);
    }
    if (options.address == "all") {
        add_multicast(plan);
    } else if (options.address == "any") {
        add_anycast(plan);
    }
    add_variants(plan);
    if (options.workers == 2) {
        add_two_workers(plan);
    }
    if (options.nic_model == "full" || options.nic_model == "throughput") {
        add_modelled_nics(plan);
    }
    if (options.overload) {
        for (Scenario& scenario :
             overload_scenarios(plan.rig.scenarios[0], !options.one_priority)) {
            set_rx_ring(scenario, options.rx_rings.empty() ? 0 : options.rx_rings[0]);
            plan.rig.scenarios.push_back(std::move(scenario));
        }
    }
    return plan;
}

}  // namespace posthaste::tools
