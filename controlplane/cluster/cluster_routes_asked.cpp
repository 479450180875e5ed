// SPDX-License-Identifier: BSD-3-Clause
// ClusterRoutes: questions between routers, and not-here messages for routers with outdated
// routes.
#include "controlplane/cluster/cluster_routes.h"
#include "routing/capability/capability_name.h"

namespace posthaste::controlplane {

namespace claims = gossip::claims;

using claims::RouterId;
using routing::AgentId;

namespace {

constexpr std::size_t kQuestionsPerTurn = 16;
constexpr std::size_t kAskedPerTurn = 4'096;  // questions times peers

}  // namespace

void ClusterRoutes::take_answer(const claims::Event& event) {
    if (event.number != 0) {
        ++counts_.discoveries_found;
        parts_.discovery.answered(event.agent);
    } else if (parts_.discovery.denied(event.agent)) {
        ++counts_.discoveries_unknown;
    }
}

// Each question goes to every peer, so a turn asks fewer in a large cluster.
void ClusterRoutes::discover() {
    if (to_discover_.empty()) {
        const std::vector<AgentId> requests = parts_.discovery.take_requests();
        to_discover_.assign(requests.begin(), requests.end());
    }
    const std::size_t routers = parts_.plane.peer_count();
    for (std::size_t work = 0; work < kAskedPerTurn && !to_discover_.empty(); work += routers + 4) {
        const AgentId wanted = to_discover_.front();
        to_discover_.pop_front();
        parts_.discovery.asked(wanted, routers);
        if (routers == 0) {
            ++counts_.not_discovered;
            continue;
        }
        ++counts_.discoveries;
        parts_.plane.discover(wanted);
    }
}

// Further questions wait in the plane, within its limits.
void ClusterRoutes::answer_questions() {
    for (const claims::ProviderQuestion& question :
         parts_.plane.take_questions(kQuestionsPerTurn)) {
        ++counts_.questions_answered;
        parts_.plane.answer(question,
                            parts_.providers.providers_here(question.key, claims::kProvidersMax));
    }
}

void ClusterRoutes::tell_misrouted(std::span<const dataplane::Misrouted> frames) {
    for (const dataplane::Misrouted& frame : frames) {
        const AgentId& agent = frame.destination;
        const auto router = router_from(frame.from);
        const routing::FibEntry* const entry = parts_.fib.find(agent);
        if (entry != nullptr && entry->kind == routing::RouteKind::local) {
            ++counts_.hints_void;
        } else if (!router) {
            ++counts_.hints_strangers;
        } else if (parts_.plane.tell_not_here(*router, agent)) {
            ++counts_.hints_told;
        } else {
            ++counts_.hints_unsent;
        }
    }
}

// Finds a router by the source address of its frames. That is the address of the fabric port
// they leave by. A reload may change it, so the result is not cached.
std::optional<RouterId> ClusterRoutes::router_from(const routing::IpAddress& fabric) const {
    const std::vector<RouterSlot>& slots = parts_.router_table.routers();
    for (std::size_t slot = 0; slot < slots.size(); ++slot) {
        if (slots[slot].has_address(fabric)) {
            return router_at(static_cast<std::uint16_t>(slot));
        }
    }
    return std::nullopt;
}

}  // namespace posthaste::controlplane
