// SPDX-License-Identifier: BSD-3-Clause
// FabricGuard: tells workers who may send to fabric ports, and which router must answer on each
// path. Control thread only.
#pragma once

#include <memory>

#include "controlplane/routes/router_table.h"
#include "dataplane/burst/fabric_sources.h"
#include "routing/identity/path_proofs.h"

namespace posthaste::controlplane {

class FabricGuard {
  public:
    FabricGuard(const Config& config, const RouterTable& routers, const PathTests& tests);

    void set_proofs(routing::PathProofs proofs);
    // Call it when the routers have changed.
    void follow_routers();
    // Call it once a second.
    void expire();
    void contribute(dataplane::ForwardingState& state) const;
    // Whether workers know who must answer at this adjacency. A test must wait for that.
    [[nodiscard]] bool is_published(std::uint16_t adjacency,
                                    const dataplane::ForwardingState& state) const;
    // nullopt: the router of this adjacency is no member of the cluster.
    [[nodiscard]] std::optional<routing::PathProof> proof_for(std::uint16_t adjacency,
                                                              const routing::PathTest& test);

  private:
    void admit_known();
    [[nodiscard]] bool needs_no_proof(const RouterSlot& router) const;

    const Config& config_;
    const RouterTable& routers_;
    const PathTests& tests_;
    std::shared_ptr<dataplane::FabricSources> sources_;
    std::shared_ptr<const routing::PathProofs> proofs_;
    std::vector<std::uint64_t> tested_;  // as ForwardingState::tested_routers
    routing::TagHash hash_;
};

}  // namespace posthaste::controlplane
