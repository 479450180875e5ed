// SPDX-License-Identifier: BSD-3-Clause
// The options of the forwarding benchmark as JSON: for its report, and for forward-worker.
#pragma once

#include <nlohmann/json.hpp>

#include "controlplane/config/config.h"
#include "tools/benchmark/forward/forward.h"

namespace posthaste::tools {

// Calls `visit(key, value)` for each. The optional ones must have values, as in a ForwardPlan.
template <typename Options, typename Visit>
void visit_options(Options& options, Visit visit) {
    visit("agents", options.agents);
    visit("ingress", options.ingress);
    visit("egress", options.egress);
    visit("ip", options.ip);
    visit("senders", options.senders);
    visit("burst", *options.burst);
    visit("payload_bytes", *options.payload);
    visit("core", options.core);
    visit("hugepages", options.hugepages);
    visit("repeat", options.repeat);
    visit("seconds", *options.seconds);
    visit("address", options.address);
    visit("strategy", options.strategy);
    visit("capabilities", options.capabilities);
    visit("providers", options.providers);
    visit("ini", options.ini);
    visit("traffic", options.traffic);
    visit("variants", options.variants);
    visit("workers", options.workers);
    visit("overload", options.overload);
    visit("one_priority", options.one_priority);
    visit("replay_frames", options.replay_frames);
    visit("identity", options.identity);
    visit("vector_lanes", options.vector_lanes);
    visit("counted_frames", options.counted_frames);
    visit("nic_model", options.nic_model);
    visit("rx_rings", options.rx_rings);
    visit("checksums", options.checksums);
    visit("sizes", options.sizes);
}

[[nodiscard]] inline nlohmann::ordered_json options_of(const ForwardOptions& options) {
    nlohmann::ordered_json json;
    visit_options(options, [&json](const char* key, const auto& value) { json[key] = value; });
    return json;
}

// A missing key keeps its default.
[[nodiscard]] inline ForwardOptions options_from(const nlohmann::ordered_json& json) {
    ForwardOptions options{.seconds = 0, .burst = 0, .payload = 0};
    visit_options(options,
                  [&json](const char* key, auto& value) { value = json.value(key, value); });
    options.access = json.value("access", "");
    return options;
}

// The settings that decide who may send. Their defaults differ between releases, so the reference
// gets them from this build instead of from its own reading of the ini file.
[[nodiscard]] inline std::string access_of(const controlplane::Config& config) {
    nlohmann::ordered_json json;
    for (const controlplane::PortConfig& port : config.ports) {
        json["identity"].push_back(port.identity);
        json["source_check"].push_back(port.source_check);
    }
    for (const controlplane::TenantConfig& tenant : config.tenants) {
        json["accept_from"].push_back(tenant.accept_from);
    }
    return json.dump();
}

// `access` is access_of() a Config with the same ports and tenants.
inline void set_access(controlplane::Config& config, const std::string& access) {
    const auto json = nlohmann::ordered_json::parse(access);
    for (std::size_t i = 0; i < config.ports.size(); ++i) {
        json.at("identity").at(i).get_to(config.ports[i].identity);
        json.at("source_check").at(i).get_to(config.ports[i].source_check);
    }
    for (std::size_t i = 0; i < config.tenants.size(); ++i) {
        json.at("accept_from").at(i).get_to(config.tenants[i].accept_from);
    }
}

}  // namespace posthaste::tools
