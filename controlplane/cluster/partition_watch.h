// SPDX-License-Identifier: BSD-3-Clause
// PartitionWatch: detects that publishers at another router may have missed this router's
// subscribers, and has them notified (routing/pubsub-protocol.md). Control thread only.
//
// An outage of a peer lasts while it does not confirm this router's claims by its echo replies. A
// peer that this router did not miss reports its lists itself, when the two meet.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <utility>

#include "controlplane/agents/outage_notices.h"
#include "controlplane/cluster/cluster.h"
#include "controlplane/cluster/peer_history.h"
#include "controlplane/completeness/completeness.h"
#include "controlplane/core/control_clock.h"
#include "controlplane/store/store_module.h"

namespace posthaste::controlplane {

class PartitionWatch {
  public:
    struct Parts {
        const Config& config;
        const ControlClock& clock;
        Cluster& cluster;
        Completeness& completeness;
        StoreModule& store;
        OutageNotices& notices;
    };

    // Takes over the PeerHistory of the previous run.
    explicit PartitionWatch(const Parts& parts);

    void follow(const RouterMember& router, std::uint64_t now_ms);
    void note_session(gossip::claims::RouterId router, std::uint64_t now_ms);
    // The agent may have made new offers.
    void note_offers(const routing::AgentId& agent, std::uint64_t now_ms);
    void update(std::uint64_t now_ms);

    [[nodiscard]] bool has_outage() const noexcept { return has_outage_; }

  private:
    struct Peer {
        PeerHistory::Peer kept{};
        std::uint64_t replied_ms = 0;    // 0: never, so it has no outage unless it fails
        std::uint64_t confirmed_ms = 0;  // it has the subscriptions that were made by then
        std::uint64_t session_ms = 0;    // the start of its last session, or its last report
        std::optional<std::uint64_t> out_since_ms = 0;  // nullopt: it has had a session since
        bool misses_all = false;                        // in its outage, not only new subscribers
        bool has_left = false;
    };

    void take_reports(std::uint64_t now_ms);
    void settle_history(std::uint64_t now_ms);
    // True: the peer is in an outage.
    [[nodiscard]] bool watch(gossip::claims::RouterId router, Peer& peer, std::uint64_t now_ms);
    void end_outage(Peer& peer, std::uint64_t now_ms);
    void keep_history(PeerHistory history);

    Parts parts_;
    std::optional<PeerHistory> previous_;  // nullopt: the previous run has left none
    std::optional<std::uint64_t> started_ms_;
    std::map<gossip::claims::RouterId, Peer> peers_;
    // Registrations that some peer may not have, oldest first. It has all since `offers_from_ms_`.
    std::deque<std::pair<std::uint64_t, routing::AgentId>> offers_;
    std::uint64_t offers_from_ms_ = 1;
    std::uint64_t notified_ms_ = 0;      // when all subscribers last got a notice
    std::uint64_t new_notified_ms_ = 0;  // and some new ones
    bool has_kept_list_ = false;         // the history says that this router has given a list
    bool has_outage_ = false;
    bool has_changed_ = true;  // the history
};

}  // namespace posthaste::controlplane
