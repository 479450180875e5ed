// SPDX-License-Identifier: BSD-3-Clause
// ControlLoop: tests the paths to other routers, and uses those that work.
#include <rte_mbuf.h>

#include <algorithm>
#include <string>

#include "controlplane/control_loop.h"
#include "controlplane/core/punted_frame.h"
#include "controlplane/process/log.h"
#include "routing/frame/path_test.h"

namespace posthaste::controlplane {

namespace {

std::uint32_t bits_of_ports_up(const std::vector<PortSlot>& ports) {
    std::uint32_t up = 0;
    for (std::size_t i = 0; i < ports.size(); ++i) {
        up |= ports[i].up ? 1U << i : 0U;
    }
    return up;
}

// The longest IP packet that this thread can send.
std::uint16_t longest_packet(const Router& router) {
    constexpr std::uint16_t kEthernetBytesMax = 18;
    return static_cast<std::uint16_t>(rte_pktmbuf_data_room_size(router.control_pool.get()) -
                                      RTE_PKTMBUF_HEADROOM - kEthernetBytesMax);
}

const RouterSlot* router_at(const std::vector<RouterSlot>& routers, std::uint16_t adjacency) {
    const auto slot = std::ranges::find_if(routers, [adjacency](const RouterSlot& router) {
        return router.used &&
               (router.adjacency == adjacency || router.second_adjacency == adjacency);
    });
    return slot == routers.end() ? nullptr : &*slot;
}

}  // namespace

void ControlLoop::serve_path_reply(const dataplane::Punted& punted, std::uint64_t now_ms) {
    const dataplane::PortView& port = router_.forwarding->read().ports[punted.ingress];
    routing::FrameView view;
    const routing::WireHeader* const header = header_of(punted.frame, port.rules, view);
    if (header == nullptr) {
        drop(punted.frame, punted.ingress, routing::Drop::bad_length);
        return;
    }
    router_.path_tests.take_answer(header->conversation, header->message, now_ms);
    ++router_.counters.port[punted.ingress].consumed;
    rte_pktmbuf_free(punted.frame);
}

void ControlLoop::test_paths(std::uint64_t now_ms) {
    RouterTable& table = *router_.router_table;
    const std::uint32_t ports_up = bits_of_ports_up(router_.ports);
    const PathBasis basis{table.changes(), ports_up};
    const bool other_paths = std::exchange(path_basis_, basis) != basis;
    if (other_paths) {
        router_.path_tests.set_paths(table.paths(router_.config, ports_up), now_ms);
    }
    for (const PathTests::Test& test : router_.path_tests.take_due(now_ms)) {
        send_path_test(test);
    }
    for (const PathTests::SizeChange& change : router_.path_tests.take_size_changes()) {
        note_path(change);
    }
    const auto changes = router_.path_tests.take_changes();
    for (const PathTests::Change& change : changes) {
        note_path(change);
    }
    if (!other_paths && changes.empty()) {
        return;
    }
    router_.forwarding_stale |= table.choose_paths(router_.path_tests, ports_up);
    for (std::size_t i = 0; router_.cluster_routes != nullptr && i < table.routers().size(); ++i) {
        const RouterSlot& slot = table.routers()[i];
        if (const auto router = router_.cluster_routes->router_at(static_cast<std::uint16_t>(i))) {
            router_.cluster->set_reached(*router,
                                         router_.path_tests.is_up(slot.adjacency) ||
                                             router_.path_tests.is_up(slot.second_adjacency),
                                         now_ms);
        }
    }
}

// A test that cannot be sent counts as unanswered: a message could not be sent either.
void ControlLoop::send_path_test(const PathTests::Test& test) {
    const dataplane::Adjacency& to = router_.neighbours->adjacencies()[test.adjacency];
    const dataplane::PortView& port = router_.forwarding->read().ports[to.port];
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
    const std::uint64_t session = router_.path_tests.session();
    const std::uint16_t full_bytes = std::min(port.mtu, longest_packet(router_));
    originate(
        to.port,
        routing::write_path_test(hop,
                                 {.session = session,
                                  .number = test.number,
                                  .ip_bytes = test.full_size ? full_bytes : std::uint16_t{0}}));
}

void ControlLoop::note_path(const PathTests::Change& change) {
    const bool up = change.now == PathState::up;
    const RouterSlot* const slot = router_at(router_.router_table->routers(), change.adjacency);
    if (slot == nullptr || (change.before == PathState::untested && up)) {
        return;  // a new router's path works, as expected
    }
    const dataplane::Adjacency& to = router_.neighbours->adjacencies()[change.adjacency];
    const std::string path = to.ip.to_text() + " on port " + router_.config.ports[to.port].name;
    router_.events.note({.kind = up ? NotedKind::path_up : NotedKind::path_down,
                         .at_ms = router_.wall_ms(),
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

void ControlLoop::note_path(const PathTests::SizeChange& change) {
    const RouterSlot* const slot = router_at(router_.router_table->routers(), change.adjacency);
    if (slot == nullptr) {
        return;
    }
    const dataplane::Adjacency& to = router_.neighbours->adjacencies()[change.adjacency];
    const PortConfig& port = router_.config.ports[to.port];
    const std::string where =
        "router " + slot->config.name + " at " + to.ip.to_text() + " on port " + port.name;
    const std::string bytes = std::to_string(std::min(port.mtu, longest_packet(router_)));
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
