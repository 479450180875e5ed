// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/cluster/route_questions.h"

#include <vector>

#include "controlplane/cluster/cluster_routes.h"

namespace posthaste::controlplane {

namespace claims = gossip::claims;

using routing::AgentId;

namespace {

constexpr std::size_t kQuestionsPerTurn = 16;
constexpr std::size_t kAskedPerTurn = 4'096;  // questions times peers

}  // namespace

void RouteQuestions::take_answer(const claims::Event& event) {
    if (event.number != 0) {
        ++parts_.counts.discoveries_found;
        parts_.discovery.answered(event.agent);
    } else if (parts_.discovery.denied(event.agent)) {
        ++parts_.counts.discoveries_unknown;
    }
}

// Each question goes to every peer, so a turn asks fewer in a large cluster.
void RouteQuestions::discover() {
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
            ++parts_.counts.not_discovered;
            continue;
        }
        ++parts_.counts.discoveries;
        parts_.plane.discover(wanted);
    }
}

// Further questions wait in the plane, within its limits.
void RouteQuestions::answer_questions() {
    for (const claims::ProviderQuestion& question :
         parts_.plane.take_questions(kQuestionsPerTurn)) {
        ++parts_.counts.questions_answered;
        parts_.plane.answer(question,
                            parts_.providers.providers_here(question.key, claims::kProvidersMax));
    }
}

}  // namespace posthaste::controlplane
