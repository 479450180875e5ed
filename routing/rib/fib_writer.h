// SPDX-License-Identifier: BSD-3-Clause
// FibWriter: keeps the Fib equal to what the Rib and the claims of other routers say. Control
// thread only.
//
// It is told which agents have changed, not how. It looks at each of them, decides where its frames
// go now, and compares that with the Fib. So an agent may be looked at once too often, but never
// too seldom. Entries for the agents of the Rib always find room: they take the places of claims.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <unordered_map>
#include <utility>
#include <vector>

#include "routing/base/chunked.h"
#include "routing/base/number_set.h"
#include "routing/capability/offer_lists.h"
#include "routing/lookup/fib.h"
#include "routing/rib/holder.h"
#include "routing/rib/rib.h"

namespace posthaste::routing {

// What the writer needs of the Fib.
class FibTable {
  public:
    virtual ~FibTable() = default;

    // Valid until the next call of set() or remove().
    [[nodiscard]] virtual const FibEntry* find(const AgentId& agent) const = 0;
    [[nodiscard]] virtual const FibEntry* of_slot(std::uint32_t agent_slot) const = 0;
    // The new entry; null: none is free until a grace period ends.
    [[nodiscard]] virtual const FibEntry* set(const FibEntry& entry,
                                              std::uint32_t last_heard_ms) = 0;
    virtual void remove(const AgentId& agent) = 0;
    // Time of the last heartbeat of a local agent, modulo 2^32.
    [[nodiscard]] virtual std::uint32_t last_heard_ms(const FibEntry& entry) const = 0;
    // Whether routes to the router are masked.
    [[nodiscard]] virtual bool is_out(std::uint16_t router) const = 0;

    // Of a local agent.
    virtual void set_session_key(std::uint32_t /*agent_slot*/, const SessionKey& /*key*/) {}

    // The writer looks at these agents next.
    virtual void prefetch(std::span<const AgentId* const> /*agents*/) const {}
};

// Where frames for an agent go.
struct AgentRoute {
    RouteSource source = RouteSource::none;
    // Of a claim, or of the claim beside a session that is draining or stopped.
    std::uint16_t router = kNoRouter;
    std::uint16_t adjacency = kNoAdjacency;
    AgentState state = AgentState::running;
    bool masked = false;       // the router is out
    bool left = false;         // see FibEntry::has_left()
    std::uint64_t tenant = 0;  // of the claim, as in Credentials
};

// What the claims of other routers change in that.
class ClaimResolver {
  public:
    virtual ~ClaimResolver() = default;

    // `session` and `route` are null if the Rib has none.
    [[nodiscard]] virtual AgentRoute resolve(const AgentId& agent,
                                             const AgentRecord* session,
                                             const RouteRecord* route) = 0;
    // What the agent offers at the router that resolve() has just returned for it. `before`: number
    // of its offers in the index of capabilities so far.
    [[nodiscard]] virtual OfferList offers_of(const AgentId& agent, std::size_t before) = 0;
    // The table has no room for this claim, or needs its place. Look at the agent again when there
    // is room.
    virtual void must_wait(const AgentId& agent) = 0;

    // The agent that was resolved last now has this many offers in the index of capabilities.
    virtual void note_written(const AgentId& /*agent*/, std::size_t /*offers*/) {}

    // resolve() is called for these agents next.
    virtual void prefetch(std::span<const AgentId* const> /*agents*/) const {}
};

class FibWriter {
  public:
    // Both must outlive the writer.
    FibWriter(Rib& rib, FibTable& fib) : rib_(rib), fib_(fib) {}

    FibWriter(const FibWriter&) = delete;
    FibWriter& operator=(const FibWriter&) = delete;

    // From now on `claims` are asked, which must outlive the last call.
    void follow(ClaimResolver& claims) noexcept { claims_ = &claims; }

    // Looks at all agents that the Rib has changed. False: the Fib has no free entry until a grace
    // period ends; call it again.
    bool write_changes() { return write_some(rib_.changed(), rib_.changed().size()); }

    // Looks at the first `count` agents of the queue, and removes them. False: as above; the rest
    // is still in the queue.
    bool write_some(std::deque<AgentId>& agents, std::size_t count);
    // These agents will be looked at soon; at most kPrefetchMax.
    static constexpr std::size_t kPrefetchMax = 32;
    void prefetch(std::span<const AgentId* const> agents) const;
    // Looks at one agent. False: as above.
    bool write(const AgentId& agent);

    [[nodiscard]] const FibEntry* find(const AgentId& agent) const { return fib_.find(agent); }

    // Whether changes of the Rib wait for a free entry.
    [[nodiscard]] bool is_behind() const noexcept { return !rib_.changed().empty(); }

    // Changes of offers since the last call.
    [[nodiscard]] std::vector<OfferChange> take_offer_changes() {
        return std::exchange(offer_changes_, {});
    }

    // The offers of the agent in an agent slot below offer_slots(). Higher slots have none.
    [[nodiscard]] const OfferList& offers_in(std::uint32_t agent_slot) const {
        return offers_[agent_slot];
    }

    [[nodiscard]] std::size_t offer_slots() const noexcept { return offers_.size(); }

    // Reports the offers of the agent in this agent slot as changed.
    void announce_again(std::uint32_t agent_slot) {
        const FibEntry* const entry = fib_.of_slot(agent_slot);
        announce(entry->agent, agent_slot, {}, shown_by(entry));
    }

    // Agents in the Fib.
    [[nodiscard]] std::size_t agents() const noexcept { return agents_; }

    // Agents that are reached by a claim.
    [[nodiscard]] std::size_t claims() const noexcept { return claimed_.size(); }

    [[nodiscard]] std::uint32_t claims_to(std::uint16_t router) const noexcept {
        return router < claims_to_.size() ? claims_to_[router] : 0;
    }

    // Whether the agent with this agent slot is reached by a claim.
    [[nodiscard]] bool is_claimed(std::uint32_t agent_slot) const noexcept {
        return claimed_.contains(agent_slot);
    }

    // Whether the Fib has a route that uses the adjacency of a router.
    [[nodiscard]] bool uses(std::uint16_t adjacency) const noexcept {
        return adjacency < routes_by_.size() && routes_by_[adjacency] > 0;
    }

    // Whether one more claim fits, perhaps in place of one whose router is out.
    [[nodiscard]] bool has_room() const noexcept {
        return agents_ < rib_.routes_max() || out() > 0;
    }

    // Claims that had to give their place to others.
    [[nodiscard]] std::uint64_t displaced() const noexcept { return displaced_; }

    // Routes of claims that were written, new or changed, and that were removed.
    [[nodiscard]] std::uint64_t claims_written() const noexcept { return claims_written_; }

    [[nodiscard]] std::uint64_t claims_removed() const noexcept { return claims_removed_; }

  private:
    // An agent in the index of capabilities.
    struct Shown {
        std::uint16_t router = kNoRouter;
        AgentState state = AgentState::running;
        TenantSlot tenant = TenantSlots::kNone;
        OfferList offers{};
    };

    [[nodiscard]] bool write_route(const AgentId& agent);
    [[nodiscard]] AgentRoute resolve(const AgentId& agent,
                                     const AgentRecord* session,
                                     const RouteRecord* route);
    [[nodiscard]] static FibEntry entry_of(const AgentId& agent,
                                           const AgentRoute& target,
                                           const AgentRecord* session,
                                           const RouteRecord* route);
    [[nodiscard]] Shown shown_by(const FibEntry* entry) const;
    [[nodiscard]] std::size_t out() const noexcept;
    // nullopt: for an agent of the Rib.
    [[nodiscard]] bool make_room(std::optional<std::uint16_t> for_claim_of, std::uint64_t tenant);
    void remove(const FibEntry& entry);
    // Completes `next` and writes it.
    [[nodiscard]] bool put(const FibEntry* before,
                           const AgentRoute& target,
                           FibEntry& next,
                           AgentRecord* session,
                           const RouteRecord* route);
    void leave(const FibEntry& entry, std::size_t offers);
    void count(const FibEntry& entry, std::size_t offers, bool more);
    void put_offers(std::uint32_t agent_slot, OfferList offers);
    void announce(const AgentId& agent,
                  std::uint32_t agent_slot,
                  const Shown& before,
                  const Shown& now);

    Rib& rib_;
    FibTable& fib_;
    ClaimResolver* claims_ = nullptr;
    std::size_t agents_ = 0;
    NumberSet claimed_;  // agent slots of agents reached by a claim
    // By agent slot: the state of an agent at another router, if frames go there although it has a
    // session here.
    std::unordered_map<std::uint32_t, AgentState> state_elsewhere_;
    Chunked<OfferList> offers_;             // by agent slot: as the index of capabilities has them
    std::vector<std::uint32_t> claims_to_;  // by router
    std::vector<std::uint32_t> claims_of_;  // by tenant
    std::vector<std::uint32_t> routes_by_;  // by adjacency
    std::vector<OfferChange> offer_changes_;
    std::uint64_t displaced_ = 0;
    std::uint64_t claims_written_ = 0;
    std::uint64_t claims_removed_ = 0;
};

}  // namespace posthaste::routing
