// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/routes/settling_module.h"

#include <cstddef>
#include <utility>

namespace posthaste::controlplane {

bool SettlingModule::poll(Phase phase, std::uint64_t now_ms) {
    if (phase == Phase::upkeep) {
        constexpr std::size_t kManyAgents = 1'000;
        settling_.note_serving(now_ms);
        settling_.note_agents(parts_.rib.agents().size(), kManyAgents, now_ms);
    } else if (phase == Phase::next_hops) {
        watch_routers(now_ms);
        if (!in_use_.empty()) {
            settling_.note_cycle(now_ms);
        }
        const dataplane::ForwardingState& state = parts_.publisher.state();
        settling_.note_service(
            state.gives_agents_away, state.condition == routing::RouterCondition::no_moves, now_ms);
        if (state.condition == routing::RouterCondition::cut_off) {
            settling_.note_cut_off(now_ms);
        }
        update(now_ms);
    }
    return false;
}

void SettlingModule::contribute(dataplane::ForwardingState& state) const {
    state.unsettled = unsettled_;
    state.missed_moves = missed_moves_;
}

void SettlingModule::update(std::uint64_t now_ms) {
    const bool unsettled = settling_.is_unsettled(now_ms);
    parts_.publisher.invalidate_if(std::exchange(unsettled_, unsettled) != unsettled);
    const bool missed = settling_.may_have_missed_moves(now_ms);
    parts_.publisher.invalidate_if(std::exchange(missed_moves_, missed) != missed);
}

void SettlingModule::watch_routers(std::uint64_t now_ms) {
    const std::uint64_t changes = parts_.router_table.changes();
    if (std::exchange(router_changes_, changes) == changes) {
        return;
    }
    const std::vector<RouterSlot>& routers = parts_.router_table.routers();
    in_use_.resize(routers.size());
    for (std::size_t i = 0; i < routers.size(); ++i) {
        const bool in_use = routers[i].used && routers[i].in_use();
        if (in_use && !in_use_[i]) {
            settling_.note_peer(static_cast<std::uint16_t>(i), now_ms);
        }
        in_use_[i] = in_use;
    }
}

}  // namespace posthaste::controlplane
