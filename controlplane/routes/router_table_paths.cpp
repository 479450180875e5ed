// SPDX-License-Identifier: BSD-3-Clause
// RouterTable: the path or the detour to each router that works.
#include <algorithm>

#include "controlplane/routes/router_table.h"

namespace posthaste::controlplane {

std::vector<Path> RouterTable::paths(const Config& config, std::uint32_t ports_up) const {
    std::vector<Path> paths;
    for (const RouterSlot& slot : routers_) {
        const bool answers = slot.member ? slot.member->answers_path_tests : slot.answers_others;
        for (const std::uint16_t adjacency : {slot.adjacency, slot.second_adjacency}) {
            if (!slot.used || adjacency == routing::kNoAdjacency) {
                continue;
            }
            const std::uint16_t port = neighbours_.adjacencies()[adjacency].port;
            const std::uint32_t timeout_ms = config.ports[port].path_timeout_ms;
            if ((ports_up >> port & 1) != 0 && timeout_ms != 0) {
                paths.push_back({adjacency, timeout_ms, answers});
            }
        }
    }
    return paths;
}

std::vector<RouterPaths> RouterTable::router_paths(const PathTests& tests,
                                                   std::uint32_t ports_up,
                                                   std::uint64_t now_ms) const {
    std::vector<RouterPaths> all(routers_.size());
    for (std::size_t i = 0; i < routers_.size(); ++i) {
        const RouterSlot& slot = routers_[i];
        if (!slot.used) {
            continue;
        }
        Silence silence = (ports_up >> slot.port & 1) != 0
                              ? tests.silence_of(slot.adjacency, now_ms)
                              : Silence::lasting;
        if (tests.is_up(slot.second_adjacency)) {
            silence = std::min(silence, tests.silence_of(slot.second_adjacency, now_ms));
        }
        all[i] = {.silence = silence,
                  .label = routing::detour_label(static_cast<std::uint16_t>(i), slot.config.name),
                  .may_relay = slot.in_use() && !slot.detour &&
                               tests.answer_for_detours(slot.direct_adjacency()),
                  .is_leaving = slot.leaving};
    }
    return all;
}

bool RouterTable::choose_paths(const PathTests& tests,
                               const Detours& detours,
                               std::uint32_t ports_up) {
    bool changed = false;
    for (std::size_t i = 0; i < routers_.size(); ++i) {
        RouterSlot& slot = routers_[i];
        if (!slot.used) {
            continue;
        }
        const std::uint16_t port = neighbours_.adjacencies()[slot.adjacency].port;
        const bool first =
            (ports_up >> port & 1) != 0 && tests.state_of(slot.adjacency) != PathState::down;
        // It may lead nowhere, so it must have answered.
        const bool second = tests.is_up(slot.second_adjacency);
        const bool on_second = second && (slot.on_second_path || !first);
        changed |= on_second != slot.on_second_path;
        slot.on_second_path = on_second;
        const auto router = static_cast<std::uint16_t>(i);
        const std::optional<Detour> detour = detours.detour_to(router);
        changed |= detour != slot.detour;
        slot.detour = detour;
        if (!slot.answers_others && detours.is_heard_by_others(router)) {
            slot.answers_others = true;
            ++changes_;  // its silence counts from now on
        }
        if (const bool silent = !first && !second && !detour; silent != slot.silent) {
            slot.silent = silent;
            show_mask(router);
        }
    }
    return changed;
}

}  // namespace posthaste::controlplane
