// SPDX-License-Identifier: BSD-3-Clause
// ClaimsWorld: routers with all that decides where an agent is, from its registration to the Fib;
// agents that come, move and go; and a network that delays, cuts and splits. All from one seed and
// under a time of its own.
//
// It carries bytes and counts; what must hold is checked by ClaimsJudge.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "gossip/claims/route_plane.h"
#include "tests/sim/dice.h"
#include "tests/support/route_box.h"

namespace posthaste::sim {

namespace claims = gossip::claims;

inline constexpr std::uint64_t kTickMs = 20;
inline constexpr unsigned kAgents = 10;

[[nodiscard]] routing::AgentId agent_id(unsigned number);

struct Router {
    claims::RouterId id{};
    std::unique_ptr<claims::RoutePlane> plane;          // none: it is down
    std::unique_ptr<support::RouteBox> box;             // the rest of it
    std::map<std::size_t, claims::Membership> members;  // as it was told
    bool gone = false;                                  // for good
    std::uint64_t counter = 0;                          // on its disk
    std::uint64_t lives = 0;
    std::map<std::uint64_t, std::uint64_t> forgets;  // how often it forgot a router
    std::map<unsigned, routing::Registration> disk;  // agents that were attached when it went down
    std::uint64_t skew_ms = 0;                       // of its clock
    std::map<routing::AgentId, std::deque<std::uint64_t>> moves;  // accepted, for the limit
};

class ClaimsWorld {
  public:
    explicit ClaimsWorld(std::uint64_t seed);

    // One random thing happens, and perhaps some time passes.
    void step();
    // All that is not gone comes up, all partitions end, and nothing new happens any more.
    void heal();
    void tick();

    [[nodiscard]] std::vector<Router>& routers() noexcept { return routers_; }

    [[nodiscard]] const std::vector<Router>& routers() const noexcept { return routers_; }

    [[nodiscard]] std::uint64_t now_ms() const noexcept { return now_ms_; }

    // More moves of one agent to one router than the limit allows were let through.
    [[nodiscard]] bool too_many_moves() const noexcept { return too_many_moves_; }

    // Whether nothing is on its way.
    [[nodiscard]] bool quiet() const;

    [[nodiscard]] Dice& dice() noexcept { return dice_; }

    // The router where the agent registered last and still is. nullopt: the routers cannot know,
    // since their clocks differ, a disk was lost, or the agent returned before the news of its
    // move.
    [[nodiscard]] std::optional<unsigned> home_of(unsigned agent) const;

  private:
    struct Delivery {
        std::uint64_t at_ms = 0;
        std::vector<std::uint8_t> bytes;
    };

    struct Link {
        claims::ConnectionId id = 0;
        unsigned one = 0;  // began it
        unsigned other = 0;
        bool deaf = false;  // nothing comes back to the one that began it
        std::deque<Delivery> to_other;
        std::deque<Delivery> to_one;
    };

    void start(Router& router, bool with_disk);
    void crash(Router& router);
    void forget(unsigned at);
    void drop_claims(Router& router);
    void set_load(Router& router, unsigned agent);
    void duplicate();

    [[nodiscard]] std::uint64_t clock(const Router& router) const {
        return now_ms_ + router.skew_ms;
    }

    void attach(Router& router, unsigned agent);
    void detach(Router& router, unsigned agent);
    [[nodiscard]] bool knows_last_move(const Router& router, unsigned agent) const;
    void restore(Router& router);
    void turn(Router& router);
    void tell_member(unsigned at, unsigned whom, claims::Membership membership);
    void cut(std::size_t link);
    void begin_link(unsigned one, unsigned other);
    void split();
    void connect_missing();
    void carry(Link& link, bool forth);
    void tell_members();
    void act();
    [[nodiscard]] Router* up();
    [[nodiscard]] bool joined(unsigned one, unsigned other) const;

    Dice dice_;
    claims::PlaneOptions options_;
    std::vector<Router> routers_;
    std::vector<Link> links_;
    std::vector<unsigned> side_;  // routers of different sides cannot talk
    std::uint64_t now_ms_ = 1'000'000;
    claims::ConnectionId next_link_ = 1;
    std::set<std::pair<unsigned, unsigned>> forgotten_;  // who, and whom
    bool forgets_ = false;                               // else nobody is ever forgotten
    std::map<unsigned, unsigned> homes_;                 // by agent: the last router
    std::map<unsigned, std::uint64_t> since_;            // the session there, as claimed
    bool homes_are_sure_ = true;
    bool healed_ = false;
    bool too_many_moves_ = false;
};

}  // namespace posthaste::sim
