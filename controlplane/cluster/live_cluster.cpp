// SPDX-License-Identifier: BSD-3-Clause
// Operations: commands about the cluster and the store.
#include "controlplane/cluster/live_cluster.h"

#include "controlplane/operations.h"

namespace posthaste::controlplane {

void LiveCluster::follow(std::span<const gossip::claims::Event> events) {
    for (const gossip::membership::MemberEvent& event : router_.cluster->take_member_events()) {
        commands_.note(event);
    }
    for (const gossip::claims::Event& event : events) {
        commands_.note(event);
    }
}

ClusterCommands* Operations::cluster() {
    return cluster_.has_value() ? &cluster_->commands() : nullptr;
}

void Operations::follow_cluster() {
    if (cluster_.has_value()) {
        cluster_->follow(control_loop_.take_route_events());
    }
}

Outcome Operations::show_store() {
    if (router_.store == nullptr) {
        return refuse(code::refused, "this router has no store ([store] path is not set)");
    }
    const StoreCounts counts = router_.store->counts();
    const SavedAgentsCounts saved = router_.saved->counts();
    return Json{{"path", router_.config.store.path},
                {"generation", router_.store->generation_counter()},
                {"file_bytes", counts.file_bytes},
                {"written", counts.written},
                {"commits", counts.commits},
                {"errors", counts.errors},
                {"queued", counts.queued},
                {"commit_us_max", counts.commit_us_max},
                {"loaded", saved.loaded},
                {"skipped", saved.skipped},
                {"pending", saved.pending},
                {"awaited", saved.awaited},
                {"answers_held", router_.pending_acks.size()},
                {"answers_given_up", router_.pending_acks.given_up()}};
}

}  // namespace posthaste::controlplane
