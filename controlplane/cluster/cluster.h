// SPDX-License-Identifier: BSD-3-Clause
// Cluster: membership and route plane of this router, on kernel sockets at the management
// address. Control thread only.
//
// It owns the sockets, the encryption of route connections and the two state machines. Members
// whose tags say that they are routers get a route connection. Nothing blocks. One turn takes
// about a millisecond at most.
#pragma once

#include <cstdint>
#include <expected>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "controlplane/cluster/route_links.h"
#include "controlplane/cluster/router_member.h"
#include "controlplane/completeness/completeness.h"
#include "controlplane/config/config.h"
#include "gossip/claims/route_plane.h"
#include "gossip/membership/membership.h"

namespace posthaste::controlplane {

struct ClusterStart {
    gossip::claims::Generation generation{};
    std::uint16_t fabric_port = 0;  // UDP port of frames
    routing::IpAddress fabric{};    // address to which other routers send frames for our agents
    std::optional<routing::IpAddress> second_fabric{};  // on another port
    std::vector<std::string> keys{};                    // raw keys, the primary first
    std::uint64_t random_seed = 0;
    std::uint64_t wall_ahead_ms = 0;  // see ClaimsClock
    gossip::membership::Tags tags{};  // of features outside this class
};

using DirectMessages = std::vector<std::pair<std::string, std::string>>;
using FabricDatagrams = std::vector<std::pair<gossip::claims::RouterId, std::vector<std::uint8_t>>>;

struct ClusterCounters {
    LinkCounters links;
    MemberRefusalCounts members_refused{};
    std::uint64_t datagrams_dropped = 0;  // the queue for sending was full
    std::uint64_t datagrams_refused = 0;  // by the kernel: no route, or the wrong address family
    std::uint64_t streams_refused = 0;    // TCP connections of membership
    std::uint64_t events_lost = 0;        // events that were not taken in time
    std::uint64_t keyring_failures = 0;   // failed writes of the keyring file
    std::uint64_t turns = 0;
    std::uint64_t turn_us_max = 0;
    std::size_t fabric_links = 0;  // open now
};

// Each is a sentence for the operator; empty: there is no such trouble.
struct ClusterTroubles {
    std::string name_conflict;
    std::string keys_unsaved;
    bool no_live_seed = false;
};

class Cluster {
  public:
    static constexpr std::size_t kEventsMax = 4'096;  // events that wait to be taken

    // Opens the sockets. The error is one sentence. `now_ms` is the router's clock, here and
    // below. Port 0 takes any free port.
    [[nodiscard]] static std::expected<std::unique_ptr<Cluster>, std::string> open(
        const ClusterConfig& config,
        const std::string& node,
        const ClusterStart& start,
        std::uint64_t now_ms);
    ~Cluster();
    Cluster(const Cluster&) = delete;
    Cluster& operator=(const Cluster&) = delete;

    // Closes all sockets and writes the keyring, but frees no claims. No other call follows.
    void close();

    // Applies a reload. Keys that need a restart are unchanged in `config`.
    void set_config(const ClusterConfig& config);
    // Replaces the keys by valid ones that the keyring file has. False: nobody has edited it.
    bool take_keys_of_file(const std::vector<std::string>& keys);

    // Readable when turn() has work.
    [[nodiscard]] int epoll_fd() const noexcept;
    // True: there is more to do at once. Call it every few milliseconds, also if nothing is
    // readable.
    bool turn(std::uint64_t now_ms);

    // Events since the last call.
    [[nodiscard]] std::vector<gossip::membership::MemberEvent> take_member_events();
    [[nodiscard]] std::vector<gossip::claims::Event> take_route_events();
    // Routers that joined, left, moved or were removed since the last call; the last state of
    // each. Those beyond `most` wait.
    [[nodiscard]] std::vector<RouterMember> take_router_changes(std::size_t most = SIZE_MAX);

    // Sender and text of the direct messages that begin with `topic`, since the last call. Those of
    // a topic that nobody takes are dropped.
    [[nodiscard]] DirectMessages take_direct(char topic);

    // The datagrams of FabricLinks, which the caller carries.
    void receive_from_fabric(std::span<const std::uint8_t> datagram);
    [[nodiscard]] FabricDatagrams take_fabric_output();

    // Tells whether the router answers on the fabric; see Routers::set_reached().
    void set_reached(gossip::claims::RouterId router, bool reached, std::uint64_t now_ms);

    [[nodiscard]] gossip::membership::Membership& membership() noexcept;
    [[nodiscard]] gossip::claims::RoutePlane& routes() noexcept;
    [[nodiscard]] std::vector<RouterMember> routers() const;
    // Valid until the next turn(); null: there is no such router.
    [[nodiscard]] const RouterMember* router(gossip::claims::RouterId id) const;
    // See Routers::left_out().
    [[nodiscard]] const std::set<std::string>& left_out_routers() const noexcept;
    [[nodiscard]] gossip::claims::RouterId self() const noexcept;
    // Whether the configuration has a seed other than this router.
    [[nodiscard]] bool has_seeds() const noexcept;
    // Whether this router has met any member on the management network since it started.
    [[nodiscard]] bool has_met_member() const noexcept;
    // The time of the ClaimsClock at the instant `now_ms`. The route plane uses only this clock.
    [[nodiscard]] std::uint64_t claims_ms(std::uint64_t now_ms) const noexcept;
    // Call this now and then; see ClaimsClock::follow().
    void follow_wall_clock(std::uint64_t ahead_ms) noexcept;

    // The addresses of the membership protocol and of the route plane.
    [[nodiscard]] SocketAddress address() const noexcept;
    [[nodiscard]] SocketAddress route_address() const noexcept;
    [[nodiscard]] ClusterCounters counters() const;
    [[nodiscard]] Completeness::Join join_state(std::uint64_t now_ms) const;
    // See Introductions. introduce() returns whether the router is a member afterwards.
    [[nodiscard]] std::vector<std::uint8_t> introduction_of(const std::string& name,
                                                            std::uint64_t now_ms) const;
    bool introduce(std::string_view introduction, std::uint64_t now_ms);
    [[nodiscard]] ClusterTroubles troubles(std::uint64_t now_ms) const;

  private:
    class Transport;
    explicit Cluster(std::unique_ptr<Transport> transport);
    std::unique_ptr<Transport> transport_;
    std::map<char, DirectMessages> direct_;  // by topic; each has at most kEventsMax
};

}  // namespace posthaste::controlplane
