// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/routes/host_mtu_module.h"

#include <string>

#include "controlplane/core/module_interface.h"
#include "controlplane/process/log.h"

namespace posthaste::controlplane {

namespace {

constexpr MetricSource kOfHostMtus{"/host_mtus"};

// clang-format off
constexpr Metric kHostMtuMetrics[] = {
    {"hosts_with_smaller_mtu", kGauge, kOfHostMtus, "hosts",
     "Agent hosts whose path MTU, as reported by ICMP, is below the port's MTU."},
    {"mtu_reports_ignored", kCounter, kOfHostMtus, "ignored",
     "ICMP path MTU messages ignored because they match no frame sent to an agent or "
     "report too small an MTU."},
};
// clang-format on

constexpr MetricGroup kHostMtuMetricGroups[] = {{121, kHostMtuMetrics}};

}  // namespace

const ModuleInterface HostMtuModule::kInterface{.metrics = kHostMtuMetricGroups};

HostMtuModule::HostMtuModule(const Parts& parts) : parts_(parts) {
    parts.neighbours.on_too_big(
        [this](const TooBig& report, std::uint64_t now_ms) { take(report, now_ms); });
}

bool HostMtuModule::poll(Phase /*phase*/, std::uint64_t now_ms) {
    parts_.publisher.invalidate_if(mtus_.expire(now_ms));
    return false;
}

void HostMtuModule::contribute(dataplane::ForwardingState& state) const {
    state.host_mtus = mtus_.list();
}

void HostMtuModule::report(Json& snapshot) {
    snapshot["host_mtus"] = {{"hosts", parts_.publisher.state().host_mtus.size()},
                             {"ignored", ignored_}};
}

// The quoted datagram must go to the socket of an agent, and the report must come from that agent's
// next hop. A quoted message to an id must be for an agent there.
bool HostMtuModule::is_about_an_agent(const TooBig& report) const {
    routing::Endpoint configured = report.to;  // ARP or ND gives its MAC address
    configured.mac = {};
    if (!parts_.rib.has_agent_at(report.to) && !parts_.rib.has_agent_at(configured)) {
        return false;
    }
    if (!report.header ||
        report.header->addressing() != static_cast<std::uint8_t>(routing::Addressing::agent)) {
        return true;
    }
    const routing::AgentRecord* const agent = parts_.rib.find_agent(report.header->destination);
    return agent != nullptr && agent->registration.endpoint.ip == report.to.ip;
}

void HostMtuModule::take(const TooBig& report, std::uint64_t now_ms) {
    const std::uint16_t port = report.to.port;
    const dataplane::PortView& view = parts_.publisher.state().ports[port];
    if (view.role == dataplane::Role::fabric) {
        parts_.paths.check_mtu(port, report.to.ip);
        return;
    }
    const auto mtu = HostMtus::mtu_in(report, view.mtu);
    if (!mtu || !is_about_an_agent(report)) {
        ++ignored_;
    } else if (mtus_.lower({port, report.to.ip, *mtu}, now_ms)) {
        parts_.publisher.invalidate();
        log_at(LogLevel::notice,
               "host mtu",
               "the path to " + report.to.ip.to_text() + " on port " +
                   parts_.config.ports[port].name + " has an MTU of " + std::to_string(*mtu) +
                   " bytes, as ICMP reports; senders of longer frames get too-large");
    }
}

}  // namespace posthaste::controlplane
