// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/cluster/load_exchange.h"

#include "controlplane/cluster/cluster_routes.h"

namespace posthaste::controlplane {

using routing::AgentId;

void LoadExchange::update(std::size_t budget) {
    for (const AgentId& agent : parts_.plane.take_load_changes()) {
        schedule(agent);
    }
    for (; !pending_.empty() && budget > 0; --budget) {
        update_agent(*pending_.pop());
    }
}

void LoadExchange::schedule(const AgentId& agent) {
    if (!pending_.push(agent)) {
        update_agent(*pending_.pop());
        pending_.push(agent);
    }
}

void LoadExchange::update_agent(const AgentId& agent) {
    const routing::FibEntry* const entry = parts_.fib.find(agent);
    if (entry == nullptr) {
        return;
    }
    if (entry->kind == routing::RouteKind::remote) {
        const auto router = parts_.routes.router_at(entry->router);
        const auto claim = router ? parts_.plane.store().find(*router, agent) : std::nullopt;
        if (claim) {
            parts_.counts.loads_heard += parts_.loads.set_remote(agent, claim->load) ? 1 : 0;
        }
        return;
    }
    const auto load = parts_.loads.local(agent);
    const auto own = parts_.plane.store().own(agent);
    if (load && own &&
        (load->per_mille != own->load.per_mille || load->queue_depth != own->load.queue_depth)) {
        ++parts_.counts.loads_told;
        parts_.plane.own().set_load(agent, *load);
    }
}

void LoadExchange::publish(std::uint64_t now_ms) {
    if (now_ms < next_publish_ms_) {
        return;
    }
    moved_.clear();
    if (parts_.loads.take_moved(loads_per_turn_, moved_)) {
        next_publish_ms_ = now_ms + interval_ms_;
    }
    for (const AgentLoads::Moved& moved : moved_) {
        ++parts_.counts.loads_told;
        parts_.plane.own().set_load(moved.agent, moved.load);
    }
}

}  // namespace posthaste::controlplane
