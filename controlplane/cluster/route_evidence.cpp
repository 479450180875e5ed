// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/cluster/route_evidence.h"

namespace posthaste::controlplane {

void RouteEvidence::follow(const RouterMember& router, std::uint64_t now_ms) {
    if (router.membership != gossip::claims::Membership::alive) {
        parts_.facts.peers.erase(router.id);
    } else if (router.id != parts_.plane.store().self()) {
        const auto peer = parts_.facts.peers.try_emplace(router.id, now_ms).first;
        peer->second.is_failed = router.failed;
    }
}

void RouteEvidence::note_session(gossip::claims::RouterId router, std::uint64_t now_ms) {
    if (const auto peer = parts_.facts.peers.find(router); peer != parts_.facts.peers.end()) {
        peer->second.session_ms = now_ms;
    }
}

void RouteEvidence::update(std::uint64_t now_ms, std::uint64_t claims_ms) {
    Completeness::Cluster& facts = parts_.facts;
    const bool is_installed = follow_install(now_ms);
    if (is_installed) {
        facts.installed_ms = std::exchange(install_, {.since_ms = now_ms}).since_ms;
    }
    const auto& lags = parts_.plane.catch_up().lags();
    for (auto& [router, peer] : facts.peers) {
        const gossip::claims::Session* const session = parts_.plane.session_of(router);
        if (session == nullptr) {
            peer.session_ms = now_ms;
        } else {
            peer.heard_ms = local_ms(session->heard_ms(), now_ms, claims_ms);
        }
        if (is_installed) {
            peer.installed_ms = peer.installing_ms;
        }
        if (is_installed && session != nullptr) {
            peer.installing_ms = std::max(peer.installing_ms,
                                          local_ms(session->echoes().read_ms, now_ms, claims_ms));
        }
        if (const auto lag = lags.find(router); lag != lags.end() && lag->second.latest) {
            peer.behind_ms = now_ms;
        }
        peer.slot = parts_.routes.slot_of(router);
        peer.out_since_ms =
            peer.slot ? parts_.router_table.routers()[*peer.slot].out_since_ms : std::nullopt;
    }
    const ClusterRoutesCounts counts = parts_.routes.counts();
    facts.lacks_routes = counts.waiting + counts.without_offers > 0;
    facts.refuses_claims = parts_.plane.catch_up().has_refused();
}

bool RouteEvidence::follow_install(std::uint64_t now_ms) {
    if (install_.written_ms) {  // in an earlier cycle, so the index has the changes
        return parts_.has_published(*install_.written_ms);
    }
    const gossip::claims::RoutePlane& plane = parts_.plane;
    if (!install_.changes && !plane.store().is_reporting()) {
        install_.changes = plane.taken_changes() + plane.untaken_changes();
    }
    if (install_.changes &&
        plane.taken_changes() >= *install_.changes + parts_.routes.counts().pending) {
        install_.written_ms = now_ms;
    }
    return false;
}

}  // namespace posthaste::controlplane
