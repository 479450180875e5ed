// SPDX-License-Identifier: BSD-3-Clause
// The answer to each HTTP path. Runs on the thread of the HTTP server.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "controlplane/command/command_arguments.h"
#include "controlplane/command/outcome.h"
#include "controlplane/core/metric.h"
#include "controlplane/monitoring/http_server.h"

namespace posthaste::controlplane {

// Questions to the control thread. nullopt: it does not answer.
struct HttpBackend {
    std::function<std::optional<Outcome>(std::vector<std::string>, NamedValues)> command;
    std::function<std::optional<Outcome>()> snapshot;
    std::function<std::optional<Outcome>()> liveness;
    std::function<std::optional<Outcome>()> readiness;
    std::function<std::optional<std::vector<routing::Prefix>>()> allow_from;
    std::span<const Metric> metrics;  // of the snapshot
    bool on_loopback = true;
};

[[nodiscard]] HttpResponse route_request(const HttpBackend& backend, const HttpRequest& request);

}  // namespace posthaste::controlplane
