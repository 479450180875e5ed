// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/routes/paths_module.h"

#include <algorithm>
#include <cstddef>
#include <vector>

#include "controlplane/core/punted_frame.h"
#include "controlplane/process/log.h"
#include "routing/frame/path_test.h"

namespace posthaste::controlplane {

namespace {

const RouterSlot* router_at(const std::vector<RouterSlot>& routers, std::uint16_t adjacency) {
    const auto slot = std::ranges::find_if(routers, [adjacency](const RouterSlot& router) {
        return router.used &&
               (router.adjacency == adjacency || router.second_adjacency == adjacency);
    });
    return slot == routers.end() ? nullptr : &*slot;
}

}  // namespace

PathsModule::PathsModule(const Parts& parts) : parts_(parts) {
    parts.io.receive(dataplane::PuntClass::path_reply,
                     [this](unsigned, const dataplane::Punted& punted, std::uint64_t now_ms) {
                         serve_path_reply(punted, now_ms);
                         return true;
                     });
}

tl::expected<void, std::string> PathsModule::configure(const Config& /*config*/,
                                                       std::uint64_t /*now_ms*/) {
    path_basis_.reset();  // the paths have the timeouts of their ports
    return {};
}

bool PathsModule::poll(Phase phase, std::uint64_t now_ms) {
    if (phase == Phase::timers) {
        test_paths(now_ms);
    }
    return false;
}

void PathsModule::serve_path_reply(const dataplane::Punted& punted, std::uint64_t now_ms) {
    const dataplane::PortView& port = parts_.publisher.state().ports[punted.ingress];
    routing::FrameView view;
    const routing::WireHeader* const header = header_of(punted.frame, port.rules, view);
    if (header == nullptr) {
        parts_.io.drop(punted.frame, punted.ingress, routing::Drop::bad_length);
        return;
    }
    path_tests_.take_answer(header->conversation, header->message, now_ms);
    parts_.io.finish(punted, routing::Drop::none);
}

void PathsModule::test_paths(std::uint64_t now_ms) {
    RouterTable& table = parts_.router_table;
    const std::uint32_t ports_up = parts_.ports.bits_of_ports_up();
    const PathBasis basis{table.changes(), ports_up};
    const bool other_paths = std::exchange(path_basis_, basis) != basis;
    if (other_paths) {
        path_tests_.set_paths(table.paths(parts_.config, ports_up), now_ms);
    }
    for (const PathTests::Test& test : path_tests_.take_due(now_ms)) {
        send_path_test(test);
    }
    for (const PathTests::SizeChange& change : path_tests_.take_size_changes()) {
        note_path(change);
    }
    const auto changes = path_tests_.take_changes();
    for (const PathTests::Change& change : changes) {
        note_path(change);
    }
    if (!other_paths && changes.empty()) {
        return;
    }
    parts_.publisher.invalidate_if(table.choose_paths(path_tests_, ports_up));
    for (std::size_t i = 0; i < table.routers().size(); ++i) {
        const RouterSlot& slot = table.routers()[i];
        reached_(static_cast<std::uint16_t>(i),
                 path_tests_.is_up(slot.adjacency) || path_tests_.is_up(slot.second_adjacency),
                 now_ms);
    }
}

// A test that cannot be sent counts as unanswered: a message could not be sent either.
void PathsModule::send_path_test(const PathTests::Test& test) {
    const dataplane::Adjacency& to = parts_.neighbours.adjacencies()[test.adjacency];
    const dataplane::PortView& port = parts_.publisher.state().ports[to.port];
    const bool ipv6 = to.ip.family == routing::Family::ipv6;
    if (!to.resolved || (ipv6 ? port.rules.ipv6_count : port.rules.ipv4_count) == 0) {
        return;
    }
    routing::Hop hop;
    hop.source_mac = port.rules.mac;
    hop.destination_mac = to.mac;
    hop.vlan = port.rules.vlan;
    hop.source_ip = ipv6 ? port.rules.ipv6[0] : port.rules.ipv4[0];
    hop.destination_ip = to.ip;
    hop.udp_port = to.udp_port;
    hop.udp_source = port.rules.udp_port;
    const std::uint64_t session = path_tests_.session();
    const std::uint16_t full_bytes = std::min(port.mtu, parts_.io.longest_packet());
    parts_.io.originate(
        to.port,
        routing::write_path_test(hop,
                                 {.session = session,
                                  .number = test.number,
                                  .ip_bytes = test.full_size ? full_bytes : std::uint16_t{0}}));
}

void PathsModule::note_path(const PathTests::Change& change) {
    const bool up = change.now == PathState::up;
    const RouterSlot* const slot = router_at(parts_.router_table.routers(), change.adjacency);
    if (slot == nullptr || (change.before == PathState::untested && up)) {
        return;  // a new router's path works, as expected
    }
    const dataplane::Adjacency& to = parts_.neighbours.adjacencies()[change.adjacency];
    const std::string path = to.ip.to_text() + " on port " + parts_.config.ports[to.port].name;
    parts_.events.note({.kind = up ? NotedKind::path_up : NotedKind::path_down,
                        .at_ms = parts_.clock.wall_ms(),
                        .name = slot->config.name,
                        .detail = path});
    if (up) {
        log_notice("router " + slot->config.name + " answers at " + path);
    } else {
        log_warning("router " + slot->config.name + " has not answered at " + path + " for " +
                    std::to_string(change.silent_ms) +
                    " ms: it gets no messages there; check the network between the fabric ports, "
                    "and whether UDP port " +
                    std::to_string(to.udp_port) + " is open");
    }
}

void PathsModule::note_path(const PathTests::SizeChange& change) {
    const RouterSlot* const slot = router_at(parts_.router_table.routers(), change.adjacency);
    if (slot == nullptr) {
        return;
    }
    const dataplane::Adjacency& to = parts_.neighbours.adjacencies()[change.adjacency];
    const PortConfig& port = parts_.config.ports[to.port];
    const std::string where =
        "router " + slot->config.name + " at " + to.ip.to_text() + " on port " + port.name;
    const std::string bytes = std::to_string(std::min(port.mtu, parts_.io.longest_packet()));
    if (change.full_size_passes) {
        log_notice("packets of " + bytes + " bytes arrive at " + where + " again");
    } else {
        log_warning(
            "packets of " + bytes + " bytes are lost on the way to " + where +
            ", shorter ones arrive: the MTU is smaller there or between; set the same mtu on "
            "both ports, and at least that on the network between");
    }
}

}  // namespace posthaste::controlplane
