// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/shared_address/shared_address_module.h"

#include <array>
#include <cstddef>
#include <string_view>
#include <utility>

#include "controlplane/config/port_addresses.h"
#include "controlplane/core/module_interface.h"
#include "controlplane/core/punted_frame.h"
#include "controlplane/process/log.h"

namespace posthaste::controlplane {

namespace {

constexpr std::array kSharedAddressCommands{
    Command{"show shared-addresses",
            Access::monitor,
            {},
            {},
            "Show the addresses shared with other routers, and which router serves them.",
            call<&SharedAddressModule::show_shared_addresses>()},
};

constexpr FindingKind kPortDeaf{"port_deaf", Severity::critical, Fails::cluster_check};
constexpr FindingKind kForeignVrrpGroup{"foreign_vrrp_group"};
constexpr FindingKind kSharedAddressFindings[] = {kPortDeaf, kForeignVrrpGroup};

void judge_shared_addresses(const Json& snapshot, HealthFindings& found) {
    for (const Json& row : snapshot.value("shared_addresses", Json::array())) {
        const std::string port = "port " + row.at("port").get<std::string>();
        if (row.at("deaf") == true) {
            found.add(kPortDeaf,
                      port +
                          " receives nothing, and has given up the shared address; check its "
                          "cable and the switch");
        }
        if (row.at("foreign_group") == true) {
            found.add(kForeignVrrpGroup,
                      port + ": other routers use the virtual router id " + row.at("id").dump() +
                          " for another address; change shared_address_id of one of the groups");
        }
    }
}

}  // namespace

const ModuleInterface SharedAddressModule::kInterface{.commands = kSharedAddressCommands,
                                                      .health = judge_shared_addresses,
                                                      .findings = kSharedAddressFindings};

SharedAddressModule::SharedAddressModule(const Parts& parts)
    : parts_(parts), shared_addresses_(parts.config.ports) {
    const auto follow_link = [this](std::uint16_t port, PortChange change, std::uint64_t now_ms) {
        if (change == PortChange::link) {
            shared_addresses_.set_port_up(port, parts_.ports[port].up, now_ms);
        }
    };
    for (std::size_t i = 0; i < parts.ports.size(); ++i) {
        follow_link(static_cast<std::uint16_t>(i), PortChange::link, parts.clock.now_ms());
    }
    parts.ports.observe(follow_link);
    parts.io.receive(dataplane::PuntClass::neighbour,
                     [this](unsigned, const dataplane::Punted& punted, std::uint64_t now_ms) {
                         const auto frame = first_segment(punted.frame);
                         if (shared_addresses_.receive_poll(punted.ingress, frame, now_ms)) {
                             parts_.io.finish(punted, routing::Drop::none);
                             return true;
                         }
                         if (!is_vrrp(frame)) {
                             return false;
                         }
                         parts_.io.finish(punted,
                                          shared_addresses_.receive(punted.ingress, frame, now_ms));
                         return true;
                     });
}

tl::expected<void, std::string> SharedAddressModule::configure(const Config& config,
                                                               std::uint64_t /*now_ms*/) {
    shared_addresses_.set_config(config.ports);
    return {};
}

bool SharedAddressModule::poll(Phase phase, std::uint64_t now_ms) {
    if (phase == Phase::timers) {
        serve_shared_addresses(now_ms);
    }
    return false;
}

void SharedAddressModule::contribute(dataplane::ForwardingState& state) const {
    for (std::size_t i = 0; i < state.ports.size(); ++i) {
        if (const auto served = shared_addresses_.served(i)) {
            accept_served(state.ports[i].rules, *served);
        }
    }
}

void SharedAddressModule::report(Json& snapshot) {
    snapshot["shared_addresses"] = *show_shared_addresses();
}

void SharedAddressModule::observe_ports() {
    for (std::size_t i = 0; i < parts_.ports.size(); ++i) {
        if (shared_addresses_.virtual_router(i) == nullptr) {
            continue;
        }
        SharedAddresses::PortFacts facts{.mac = parts_.publisher.state().ports[i].rules.mac};
        for (const auto& worker : parts_.workers) {
            facts.frames_received += worker->counters().port[i].received.read();
        }
        shared_addresses_.observe(static_cast<std::uint16_t>(i), facts);
    }
}

void SharedAddressModule::serve_shared_addresses(std::uint64_t now_ms) {
    observe_ports();
    shared_addresses_.advance(now_ms);
    for (const std::string& warning : shared_addresses_.take_warnings()) {
        log_warning(warning);
    }
    for (const SharedAddressOrder& order : shared_addresses_.take_orders()) {
        if (order.server_changed) {
            note_shared_address(order.port);
        }
        if (order.state_changed) {
            // Workers must accept frames for the address before hosts learn where it is.
            parts_.publisher.invalidate();
            parts_.publisher.publish_state();
        }
        for (const FrameBytes* const frame : {&order.advertisement, &order.poll}) {
            if (!frame->empty() && parts_.ports[order.port].up) {
                parts_.io.originate(order.port, *frame);
            }
        }
        const auto served = shared_addresses_.served(order.port);
        if (order.announce || !served) {
            parts_.neighbours.set_served_address(order.port, served, now_ms);
        }
    }
}

void SharedAddressModule::note_shared_address(std::uint16_t port) {
    const PortConfig& config = parts_.config.ports[port];
    const auto server = shared_addresses_.server(port);
    std::string detail = "this router does not serve";
    if (shared_addresses_.served(port)) {
        detail = "this router serves";
    } else if (server) {
        detail = server->to_text() + " serves";
    }
    detail += " the shared address " + config.shared_address->to_text();
    log_notice("port " + config.name + ": " + detail);
    parts_.events.note({.kind = NotedKind::shared_address_moved,
                        .at_ms = parts_.clock.wall_ms(),
                        .name = config.name,
                        .detail = std::move(detail)});
}

Outcome SharedAddressModule::show_shared_addresses() {
    constexpr std::array<std::string_view, 3> kStates = {"initialize", "backup", "master"};
    Json rows = Json::array();
    for (std::size_t i = 0; i < parts_.ports.size(); ++i) {
        const VirtualRouter* const shared = shared_addresses_.virtual_router(i);
        if (shared == nullptr) {
            continue;
        }
        const PortConfig& port = parts_.config.ports[i];
        const auto server = shared_addresses_.server(i);
        const SharedAddressCounters& counters = shared_addresses_.counters(i);
        rows.push_back({{"port", port.name},
                        {"address", port.shared_address->to_text()},
                        {"id", virtual_router_id(port)},
                        {"state", kStates[static_cast<std::size_t>(shared->state())]},
                        {"priority", shared->options().priority},
                        {"advertised_priority", shared->priority()},
                        {"served_by", server ? Json(server->to_text()) : Json(nullptr)},
                        {"times_served", counters.times_served},
                        {"advertisements_sent", counters.advertisements_sent},
                        {"advertisements_received", counters.advertisements_received},
                        {"advertisements_refused", counters.advertisements_refused},
                        {"deaf", shared_addresses_.is_deaf(i)},
                        {"foreign_group", shared_addresses_.has_foreign_group(i)}});
    }
    return rows;
}

}  // namespace posthaste::controlplane
