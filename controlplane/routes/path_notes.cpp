// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/routes/path_notes.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "controlplane/process/log.h"

namespace posthaste::controlplane {

namespace {

// Overlay networks reduce the MTU of a socket port's paths, but not below this many bytes.
constexpr unsigned kOverlayMtuMin = 1'260;

const RouterSlot* router_at(const std::vector<RouterSlot>& routers, std::uint16_t adjacency) {
    const auto slot = std::ranges::find_if(routers, [adjacency](const RouterSlot& router) {
        return router.paths.find(adjacency) != nullptr;
    });
    return slot == routers.end() ? nullptr : &*slot;
}

}  // namespace

std::string PathNotes::path_text(const RouterSlot& router, std::uint16_t adjacency) const {
    return to_text(parts_.config, router.paths.find(adjacency)->to);
}

void PathNotes::add_event(NotedKind kind, const std::string& router, const std::string& detail) {
    parts_.events.note(
        {.kind = kind, .at_ms = parts_.clock.wall_ms(), .name = router, .detail = detail});
}

void PathNotes::note(const PathTests::Change& change) {
    // A new router's path that works is as expected.
    if (change.before != PathState::untested || change.now != PathState::up) {
        waiting_.push_back(change);
    }
}

void PathNotes::note_waiting() {
    constexpr unsigned kChangesPerCycle = 32;
    for (unsigned i = 0; i < kChangesPerCycle && !waiting_.empty(); ++i) {
        tell(waiting_.front());
        waiting_.pop_front();
    }
}

void PathNotes::tell(const PathTests::Change& change) {
    const bool up = change.now == PathState::up;
    const RouterSlot* const slot = router_at(parts_.router_table.routers(), change.adjacency);
    if (slot == nullptr) {
        return;
    }
    const std::string path = path_text(*slot, change.adjacency);
    if (change.is_partial) {
        note_partial(slot->config.name, path, *change.is_partial);
        return;
    }
    if (change.before == PathState::untested && slot->paths.is_any_up() &&
        slot->paths.find(change.adjacency)->to.gateway) {
        return;  // it may lead to another network; the health check tells whether it is missed
    }
    add_event(up ? NotedKind::path_up : NotedKind::path_down, slot->config.name, path);
    if (up) {
        log_notice("router " + slot->config.name + " answers at " + path);
    } else if (!slot->out && !slot->leaving) {  // the cluster reports those
        log_warning("router " + slot->config.name + " has not answered at " + path + " for " +
                    std::to_string(change.silent_ms) +
                    " ms: it gets no messages there; check the network between the fabric ports, "
                    "and whether UDP port " +
                    std::to_string(parts_.neighbours.adjacencies()[change.adjacency].udp_port) +
                    " is open");
    }
}

void PathNotes::note_partial(const std::string& router, const std::string& path, bool is_partial) {
    add_event(is_partial ? NotedKind::path_down : NotedKind::path_up,
              router,
              path + (is_partial ? ", for some UDP source ports" : ", for all UDP source ports"));
    if (is_partial) {
        log_warning("frames from some UDP source ports do not reach router " + router + " at " +
                    path +
                    ": messages take another path, or a source port that works; check each member "
                    "of the LAGs and ECMP groups on the path");
    } else {
        log_notice("frames from all UDP source ports reach router " + router + " at " + path +
                   " again");
    }
}

void PathNotes::note(const MtuProbes::Change& change) {
    const RouterSlot* const slot = router_at(parts_.router_table.routers(), change.adjacency);
    if (slot == nullptr) {
        return;
    }
    const std::string path = path_text(*slot, change.adjacency);
    const std::string where = "router " + slot->config.name + " at " + path;
    const std::string mtu = std::to_string(change.mtu);
    add_event(NotedKind::path_mtu_changed, slot->config.name, mtu + " bytes to " + path);
    if (change.mtu == change.port_mtu) {
        log_notice("packets of " + mtu + " bytes arrive at " + where + " again");
    } else if (parts_.config.ports[slot->port].is_socket() && change.mtu >= kOverlayMtuMin) {
        log_notice("the path to " + where + " has an MTU of " + mtu);
    } else {
        log_warning("packets of " + std::to_string(change.port_mtu) +
                    " bytes are lost on the path to " + where + ": the path has an MTU of " + mtu +
                    ", and senders of longer frames get too-large; set the same mtu on both "
                    "ports, and at least that on the network between");
    }
}

void PathNotes::note_detours() {
    const std::vector<RouterSlot>& routers = parts_.router_table.routers();
    const std::map<std::string, std::string> before = std::exchange(detours_, {});
    for (const RouterSlot& slot : routers) {
        const std::string& name = slot.config.name;
        const auto known = before.find(name);
        if (slot.detour) {
            const std::string& via = detours_[name] = routers[slot.detour->via].config.name;
            if (known == before.end() || known->second != via) {
                add_event(NotedKind::detour_begun, name, "through " + via);
                log_warning("messages to router " + name + " take a detour through router " + via +
                            ", because the direct path does not answer");
            }
        } else if (known != before.end()) {
            const std::string why =
                slot.silent ? "no router reaches it now" : "messages take the direct path again";
            add_event(NotedKind::detour_ended, name, why);
            log_notice("the detour to router " + name + " has ended: " + why);
        }
    }
}

}  // namespace posthaste::controlplane
