// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/site_address/site_address_module.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include "controlplane/config/ip_routes.h"
#include "controlplane/config/port_addresses.h"
#include "controlplane/core/module_interface.h"
#include "controlplane/process/log.h"
#include "controlplane/workers/source_numbers.h"

namespace posthaste::controlplane {

namespace {

constexpr std::array<std::string_view, 3> kOfferNames = {"withdrawn", "last-resort", "offered"};

constexpr std::array kSiteAddressCommands{
    Command{"show service-addresses",
            Access::monitor,
            {},
            {},
            "Show the anycast addresses and whether they are offered to the routing daemon.",
            call<&SiteAddressModule::show_service_addresses>()},
};

constexpr FindingKind kKernelInterfaceFails{
    "kernel_interface_fails",
    Severity::critical,
    Fails::cluster_check,
    "The kernel rejected an address or route on a port's kernel interface.",
    "Correct the cause of the kernel's error, which appears in the alert and in `show log`."};
constexpr FindingKind kBgpSilent{
    "bgp_silent",
    Severity::warning,
    Fails::cluster_check,
    "A port offers an anycast address but has no established BGP session.",
    "Start BIRD, and check its neighbours with `birdc show protocols`. `show service-addresses` "
    "shows the state of each port."};
constexpr FindingKind kSiteAddressFindings[] = {kKernelInterfaceFails, kBgpSilent};

void judge_kernel_interfaces(const Json& snapshot, HealthFindings& found) {
    for (const Json& row : snapshot.value("kernel_interfaces", Json::array())) {
        const std::string port = "port " + row.at("port").get<std::string>();
        if (const auto failure = row.at("failure").get<std::string>(); !failure.empty()) {
            found.add(kKernelInterfaceFails, port + ": " + failure);
        } else if (row.at("silent") == true) {
            found.add(kBgpSilent,
                      port +
                          " has no BGP session, so the switch does not learn its anycast address; "
                          "see birdc show protocols");
        }
    }
}

constexpr MetricSource kOfKernelInterface{"/kernel_interfaces", "port", "port"};

// clang-format off
constexpr Metric kKernelInterfaceMetrics[] = {
    {"service_route", kGauge, kOfKernelInterface, "routes",
     "1 for the state of the anycast route given to the routing daemon: offered, "
     "last-resort or withdrawn.", "route"},
    {"kernel_packets", kCounter, kOfKernelInterface, "packets",
     "BGP and BFD packets relayed between a port and its kernel interface.", "direction"},
};
// clang-format on

constexpr MetricGroup kSiteAddressMetricGroups[] = {{161, kKernelInterfaceMetrics}};

}  // namespace

const ModuleInterface SiteAddressModule::kInterface{.commands = kSiteAddressCommands,
                                                    .metrics = kSiteAddressMetricGroups,
                                                    .health = judge_kernel_interfaces,
                                                    .findings = kSiteAddressFindings};

SiteAddressModule::SiteAddressModule(const Parts& parts)
    : parts_(parts),
      neighbours_(parts.neighbours, parts.config.ports.size()),
      relay_({parts.config, parts.publisher, parts.io, parts.kernel, neighbours_}),
      notices_({parts.config, parts.publisher, parts.io, parts.rib, neighbours_}),
      ports_(parts.config.ports.size()),
      offer_(parts.kernel.replaces() ? RouteOffer::offered : RouteOffer::withdrawn) {
    parts.io.receive(dataplane::PuntClass::neighbour,
                     [this](unsigned, const dataplane::Punted& punted, std::uint64_t now_ms) {
                         return relay_.receive(punted, now_ms);
                     });
}

// Gateways are resolved before the first packet of BGP, or the first notice, needs them.
std::expected<void, std::string> SiteAddressModule::configure(const Config& config,
                                                              std::uint64_t now_ms) {
    for (std::size_t i = 0; i < ports_.size(); ++i) {
        const PortConfig& port = config.ports[i];
        if (parts_.kernel.fd(i) < 0 && service_addresses(port).empty()) {
            continue;
        }
        for (const IpRoute& route : all_routes(port)) {
            for (const routing::IpAddress& gateway : route.gateways) {
                neighbours_.resolve(static_cast<std::uint16_t>(i), gateway, now_ms);
            }
        }
    }
    return {};
}

bool SiteAddressModule::poll(Phase phase, std::uint64_t now_ms) {
    if (phase == Phase::every_second) {
        watch_failures();
    }
    if (phase != Phase::upkeep) {
        return false;
    }
    notices_.advance(now_ms);
    if (!parts_.kernel.has_interfaces()) {
        return false;
    }
    follow_router();
    return relay_.send(now_ms);
}

// Agents hold the numbers of the addresses, so these must outlast a reload.
void SiteAddressModule::contribute(dataplane::ForwardingState& state) const {
    const std::vector<dataplane::PortView>& before = parts_.publisher.state().ports;
    for (std::size_t i = 0; i < before.size(); ++i) {
        state.ports[i].rules.sources =
            number_sources(parts_.config.ports[i], before[i].rules.sources);
    }
}

void SiteAddressModule::note_published() {
    for (std::size_t i = 0; i < ports_.size(); ++i) {
        const bool up = parts_.publisher.state().ports[i].up;
        if (std::exchange(ports_[i].up, up) && !up) {
            notices_.begin(i);
        }
    }
    is_told_ = false;
}

std::uint64_t SiteAddressModule::in_flight() const {
    return draining_ && parts_.clock.now_ms() < withdrawn_by_ms_ ? 1 : 0;
}

void SiteAddressModule::begin_drain(std::uint64_t now_ms) {
    draining_ = true;
    for (std::size_t i = 0; i < ports_.size(); ++i) {
        notices_.begin(i);
        if (offer_at(i) != RouteOffer::withdrawn) {
            withdrawn_by_ms_ = now_ms + kWithdrawalMs;
        }
    }
}

void SiteAddressModule::follow_router() {
    const bool serves = !draining_ && parts_.workers.liveness().has_value();
    const RouteOffer next = next_offer(offer_, parts_.service.state(), serves);
    if (std::exchange(offer_, next) != next) {
        is_told_ = false;
        for (std::size_t i = 0; next == RouteOffer::withdrawn && !draining_ && i < ports_.size();
             ++i) {
            notices_.begin(i);
        }
        log_notice("routes to anycast addresses: " +
                   std::string(kOfferNames[static_cast<std::size_t>(next)]));
    }
    if (!std::exchange(is_told_, true)) {
        std::vector<KernelState> wanted(ports_.size());
        for (std::size_t i = 0; i < ports_.size(); ++i) {
            wanted[i] = wanted_state(i);
        }
        parts_.kernel.want(std::move(wanted));
    }
}

KernelState SiteAddressModule::wanted_state(std::size_t port) const {
    const PortConfig& config = parts_.config.ports[port];
    KernelState state{.up = ports_[port].up,
                      .mtu = std::min({parts_.publisher.state().ports[port].mtu,
                                       parts_.io.longest_packet(),
                                       KernelRelay::kMtuMax}),
                      .addresses = link_addresses(config),
                      .routes = {}};
    if (offer_ != RouteOffer::withdrawn) {
        for (const routing::IpAddress& service : service_addresses(config)) {
            state.routes.push_back({service, metric_of(offer_, port)});
        }
    }
    return state;
}

RouteOffer SiteAddressModule::offer_at(std::size_t port) const {
    const bool has_route = parts_.kernel.fd(port) >= 0 && ports_[port].up &&
                           !service_addresses(parts_.config.ports[port]).empty();
    return has_route ? offer_ : RouteOffer::withdrawn;
}

void SiteAddressModule::watch_failures() {
    const std::vector<std::string> failures = parts_.kernel.failures();
    for (std::size_t i = 0; i < ports_.size(); ++i) {
        const PortConfig& port = parts_.config.ports[i];
        const std::string interface = "the kernel interface " + port.kernel_interface;
        const std::string failure = failures[i].empty() ? "" : interface + ": " + failures[i];
        if (std::exchange(ports_[i].failure, failure) == failure) {
            continue;
        }
        if (failure.empty()) {
            log_notice("port " + port.name + ": " + interface + " works again");
        } else {
            log_error("port " + port.name + ": " + failure);
        }
    }
}

void SiteAddressModule::report(Json& snapshot) {
    Json rows = Json::array();
    for (std::size_t i = 0; i < ports_.size(); ++i) {
        if (parts_.kernel.fd(i) < 0) {
            continue;
        }
        const KernelRelay::Traffic& traffic = relay_.traffic(i);
        const RouteOffer offer = offer_at(i);
        Json routes;
        for (std::size_t kind = 0; kind < kOfferNames.size(); ++kind) {
            routes[std::string(kOfferNames[kind])] =
                kind == static_cast<std::size_t>(offer) ? 1 : 0;
        }
        rows.push_back({{"port", parts_.config.ports[i].name},
                        {"routes", routes},
                        {"packets",
                         {{"to_kernel", traffic.to_kernel.packets},
                          {"from_kernel", traffic.from_kernel.packets}}},
                        {"failure", ports_[i].failure},
                        {"silent",
                         offer != RouteOffer::withdrawn &&
                             !traffic.sessions.any_established(parts_.clock.now_ms())}});
    }
    snapshot["kernel_interfaces"] = std::move(rows);
}

Outcome SiteAddressModule::show_service_addresses() {
    Json rows = Json::array();
    for (std::size_t i = 0; i < ports_.size(); ++i) {
        const PortConfig& port = parts_.config.ports[i];
        const bool has_interface = !port.kernel_interface.empty();
        const std::string_view route = kOfferNames[static_cast<std::size_t>(offer_at(i))];
        const std::uint64_t heard_ms = relay_.traffic(i).session_ms();
        for (const routing::IpAddress& service : service_addresses(port)) {
            rows.push_back(
                {{"address", service.to_text()},
                 {"port", port.name},
                 {"interface", has_interface ? Json(port.kernel_interface) : Json(nullptr)},
                 {"route", has_interface ? Json(route) : Json(nullptr)},
                 {"bgp_age_ms",
                  heard_ms == 0 ? Json(nullptr) : Json(parts_.clock.now_ms() - heard_ms)}});
        }
    }
    return rows;
}

}  // namespace posthaste::controlplane
