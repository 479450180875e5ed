// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/ports/replay_report.h"

#include <algorithm>
#include <string>

#include "controlplane/ports/capture_files.h"
#include "controlplane/process/log.h"

namespace posthaste::controlplane {

namespace {

bool has_capture_files(const PortConfig& port) {
    return port.device.find("x_pcap=") != std::string::npos;  // rx_pcap or tx_pcap
}

// Includes the VLAN ports that share the device.
PortTotals capture_totals(const Config& config, const Workers& workers, const PortConfig& owner) {
    PortTotals totals;
    for (std::size_t i = 0; i < config.ports.size(); ++i) {
        if (config.ports[i].name != owner.name && config.ports[i].parent != owner.name) {
            continue;
        }
        for (const auto& worker : workers) {
            const dataplane::PortCounters& counters = worker->counters().port[i];
            totals.received += counters.received.read();
            totals.transmitted += counters.transmitted.read();
            totals.transmitted_bytes += counters.transmitted_bytes.read();
        }
    }
    return totals;
}

}  // namespace

bool report_replay(const Config& config, const Workers& workers, PortCommands& ports) {
    if (std::ranges::none_of(config.ports, has_capture_files)) {
        return true;
    }
    const Outcome shown = ports.show_drops(false);
    for (const Json& drop : shown->at("drops")) {
        log_notice("port " + drop.at("port").get<std::string>() + ": " + drop.at("frames").dump() +
                   " frames dropped as " + drop.at("reason").get<std::string>());
    }
    bool is_complete = true;
    for (const PortConfig& port : config.ports) {
        const PortTotals totals = capture_totals(config, workers, port);
        // One more frame shows why the input ended. An interrupted replay skips the rest.
        for (const std::string& text : capture_input_problems(port.device, totals.received + 1)) {
            log_warning("port " + port.name + ": " + text);
        }
        const std::string loss =
            capture_output_problem(port.device, totals.transmitted, totals.transmitted_bytes);
        if (!loss.empty()) {
            log_error("port " + port.name + ": " + loss);
            is_complete = false;
        }
    }
    return is_complete;
}

}  // namespace posthaste::controlplane
