// SPDX-License-Identifier: BSD-3-Clause
// The options of the forwarding benchmark as JSON: for its report, and for forward-worker.
#pragma once

#include <nlohmann/json.hpp>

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
    return options;
}

}  // namespace posthaste::tools
