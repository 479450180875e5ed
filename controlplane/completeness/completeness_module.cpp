// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/completeness/completeness_module.h"

#include <cstddef>
#include <utility>

namespace posthaste::controlplane {

bool CompletenessModule::poll(Phase phase, std::uint64_t now_ms) {
    if (phase == Phase::upkeep) {
        constexpr std::size_t kManyAgents = 1'000;
        completeness_.note_serving(parts_.store.has_sessions(), now_ms);
        completeness_.note_agents(parts_.rib.agents().size(), kManyAgents, now_ms);
        if (completeness_.peers().empty()) {  // otherwise the cluster calls it with new evidence
            completeness_.update(now_ms);
        }
    } else if (phase == Phase::next_hops) {
        watch_routers(now_ms);
        if (!in_use_.empty()) {
            completeness_.note_cycle(now_ms);
        }
        const dataplane::ForwardingState& state = parts_.publisher.state();
        completeness_.note_service(
            state.gives_agents_away, state.condition == routing::RouterCondition::no_moves, now_ms);
        if (state.condition == routing::RouterCondition::cut_off) {
            completeness_.note_cut_off(now_ms);
        }
        update(now_ms);
    }
    return false;
}

void CompletenessModule::contribute(dataplane::ForwardingState& state) const {
    state.missing = completeness_.left_out().for_workers();
    state.unsettled = unsettled_;
    state.missed_moves = missed_moves_;
}

void CompletenessModule::update(std::uint64_t now_ms) {
    const bool unsettled = completeness_.is_unsettled(now_ms);
    parts_.publisher.invalidate_if(std::exchange(unsettled_, unsettled) != unsettled);
    const bool missed = completeness_.may_have_missed_moves(now_ms);
    parts_.publisher.invalidate_if(std::exchange(missed_moves_, missed) != missed);
}

void CompletenessModule::watch_routers(std::uint64_t now_ms) {
    const std::uint64_t changes = parts_.router_table.changes();
    if (std::exchange(router_changes_, changes) == changes) {
        return;
    }
    const std::vector<RouterSlot>& routers = parts_.router_table.routers();
    in_use_.resize(routers.size());
    for (std::size_t i = 0; i < routers.size(); ++i) {
        const bool in_use = routers[i].used && routers[i].in_use();
        if (in_use && !in_use_[i]) {
            completeness_.note_peer(static_cast<std::uint16_t>(i), now_ms);
        }
        in_use_[i] = in_use;
    }
}

}  // namespace posthaste::controlplane
