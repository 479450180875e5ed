// SPDX-License-Identifier: BSD-3-Clause
// Cluster::Transport: the parts of a Cluster, and its turn. Only cluster.cpp and transport.cpp
// include this file.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "controlplane/cluster/claims_clock.h"
#include "controlplane/cluster/cluster.h"
#include "controlplane/cluster/cluster_alarm.h"
#include "controlplane/cluster/datagrams.h"
#include "controlplane/cluster/fabric_links.h"
#include "controlplane/cluster/gossip_hearing.h"
#include "controlplane/cluster/keyring_writer.h"
#include "controlplane/cluster/member_streams.h"
#include "controlplane/cluster/seed_names.h"
#include "controlplane/cluster/seed_watch.h"

namespace posthaste::controlplane {

// A direct message to the router that opens the route connection. After a very short power cut,
// nothing else tells it that its connection is dead.
inline constexpr std::string_view kCallMe = "C";

class Cluster::Transport {
  public:
    struct Parts {
        const ClusterConfig& config;
        gossip::claims::RouterId self;
        const ClusterStart& start;
        gossip::membership::MembershipOptions membership;
        gossip::seal::Keyring keyring;
        Watch watch;
        Descriptor datagrams;
        Descriptor member_listener;
        Descriptor route_listener;
        std::uint64_t now_ms;
    };

    explicit Transport(Parts parts);

    [[nodiscard]] bool watch_all();
    bool turn(std::uint64_t now_ms);
    void close();
    bool take_keys_of_file(gossip::seal::Keyring keyring);
    // `options` are those of `config`. They have the seeds that are addresses.
    void set_seeds(const ClusterConfig& config, gossip::membership::MembershipOptions options);
    // Logs a router's new state, and updates its session.
    void apply(const RouterMember& changed, std::uint64_t now_ms);
    // Passes a router's membership to the route plane and its connection.
    void update_session(const RouterMember& changed, std::uint64_t now_ms);
    [[nodiscard]] ClusterCounters counters() const;
    [[nodiscard]] Completeness::Join join_state(std::uint64_t now_ms) const;
    [[nodiscard]] ClusterTroubles troubles(std::uint64_t now_ms) const;

    [[nodiscard]] std::uint64_t claims_ms(std::uint64_t now_ms) noexcept {
        return claims_clock.ms(now_ms);
    }

    // First members, because the others use them.
    gossip::claims::RouterId self;
    ClaimsClock claims_clock;
    SocketAddress address;
    std::vector<SocketAddress> seeds;           // without this router
    std::vector<std::string> unresolved_seeds;  // see SeedNames::unresolved()
    SocketAddress route_address;
    Watch watch;
    Descriptor member_listener;
    Descriptor route_listener;
    gossip::membership::Membership membership;
    gossip::claims::RoutePlane plane;
    Routers routers;
    Datagrams datagrams;
    MemberStreams streams;
    RouteLinks links;
    Introductions introductions;
    FabricLinks fabric_links;
    bool has_met_member = false;
    std::vector<gossip::membership::MemberEvent> member_events;
    std::vector<gossip::claims::Event> route_events;

  private:
    // True: there is more to do.
    [[nodiscard]] bool serve(const TurnBudget& budget, std::uint64_t now_ms);
    [[nodiscard]] bool serve_one(Readiness what, const TurnBudget& budget, std::uint64_t now_ms);
    void merge_seeds();
    [[nodiscard]] bool is_own(const SocketAddress& seed) const;
    [[nodiscard]] bool is_seed() const;
    void follow_seed_names(std::uint64_t now_ms);
    void watch_seeds(std::uint64_t now_ms);
    void send_of_members(std::uint64_t now_ms);
    void note_members(std::uint64_t now_ms);
    void watch_trouble(std::uint64_t now_ms);
    void note_routes(std::uint64_t now_ms);
    void note_keyring(std::uint64_t now_ms);

    gossip::membership::MembershipOptions configured_;
    SeedNames seed_names_{SeedNames::Options{}};
    ClusterAlarm alarm_;
    GossipHearing hearing_;
    std::string refusal_;  // of a seed: its address and the cause
    std::uint64_t refused_ms_ = 0;
    SeedWatch seed_watch_;
    bool lists_own_address_ = false;  // among the seeds that are addresses
    std::deque<gossip::membership::MemberEvent> unnoted_;
    ReadySockets ready_;
    const std::string keyring_path_;
    KeyringWriter keyring_writer_;
    // What this router has last read from the keyring file or written to it.
    std::vector<std::string> file_keys_ = membership.keyring().keys();
    std::uint64_t events_lost_ = 0;
    std::uint64_t keyring_failures_ = 0;
    std::uint64_t keyring_again_ms_ = 0;  // when to write the keys again; 0: no write has failed
    std::uint64_t key_changes_ = 0;       // as seen last
    bool saves_keys_ = false;             // the outcome of a write is open
    std::string unsaved_;                 // why the last write has failed
    std::uint64_t turns_ = 0;
    std::uint64_t turn_us_max_ = 0;
};

}  // namespace posthaste::controlplane
