// SPDX-License-Identifier: BSD-3-Clause
// Rib: what agents, operators and the configuration have told this router: sessions of local
// agents, and static routes to others. Control thread only.
//
// A pure state machine: time is an argument, and the result is a list of changed agents. The
// FibWriter decides what becomes of them. Claims of other routers are in gossip/claims/.
//
// Bounded by RibLimits. A refused request changes nothing. An agent with a route counts once.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <deque>
#include <expected>
#include <functional>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "routing/base/agent_id.h"
#include "routing/base/fair_shares.h"
#include "routing/base/growing_map.h"
#include "routing/base/intrusive_list.h"
#include "routing/base/share_used.h"
#include "routing/base/shared_table.h"
#include "routing/base/timing_wheel.h"
#include "routing/capability/offer.h"
#include "routing/capability/offer_lists.h"
#include "routing/capability/offer_names.h"
#include "routing/frame/answer_flags.h"
#include "routing/frame/message.h"
#include "routing/identity/refusal_cause.h"
#include "routing/identity/tenant_slots.h"
#include "routing/identity/token_counts.h"
#include "routing/lookup/fib.h"
#include "routing/lookup/key_hash.h"
#include "routing/lookup/keyed_id_hash.h"
#include "routing/rib/endpoint_index.h"
#include "routing/rib/leases.h"
#include "routing/rib/move_rate.h"
#include "routing/rib/records.h"
#include "routing/rib/vacated_sockets.h"

namespace posthaste::routing {

struct RibLimits {
    std::uint32_t routes_max = 0;             // agents that are local or have a route
    std::uint32_t agents_per_port_max = 0;    // 0: no limit per port
    std::uint16_t capabilities_max = 64;      // per agent, patterns included
    std::uint32_t names_max = 10'000;         // different capability names
    std::uint32_t patterns_max = 1'000;       // different patterns
    std::uint64_t providers_max = 1'000'000;  // sum of the offers of all agents
    std::uint32_t lease_min_ms = 1'000;
    std::uint32_t lease_max_ms = 3'600'000;
    std::uint32_t lease_default_ms = 30'000;
    std::uint32_t heartbeats_per_second = 50'000;  // of idle agents
    Sharing sharing{};                             // of all these tables
    std::uint32_t local_max = UINT32_MAX;          // agents
};

enum class RegisterOutcome : std::uint8_t { added, refreshed, moved, changed };

inline constexpr std::array<std::string_view, 4> kRegisterOutcomeNames = {
    "added", "refreshed", "moved", "changed"};

// A refusal that only asks the agent to come back later.
enum class Postponed : std::uint8_t { no, by_rate_limit, by_backlog };

struct RibError {
    ErrorCode code = ErrorCode::none;
    std::string detail;                        // one sentence for the agent or operator
    std::optional<ShareUsed> share_used = {};  // the reason, if it is this one
    RefusalCause cause = RefusalCause::other;  // other: the code tells it
    bool holder_is_down = false;  // the id is in use, but nobody can tell whether its holder lives
    Postponed postponed = Postponed::no;
    bool is_taken = false;               // another sender has registered the id
    std::optional<Shared> table = {};    // the table of offers that has no room
    Missing missing = Missing::nothing;  // of a query
};

class Rib {
  public:
    // Returns the agent's last heartbeat as recorded by lcores: milliseconds modulo 2^32 of the
    // clock of `now_ms`. nullopt: unknown, only registrations count.
    using LastHeard = std::function<std::optional<std::uint32_t>(const AgentId&)>;

    // Keyed hashes, because remote senders choose the ids.
    using Agents = GrowingMap<AgentId, AgentRecord, KeyedIdHash>;
    using Routes = GrowingMap<AgentId, RouteRecord, KeyedIdHash>;

    explicit Rib(const RibLimits& limits, const KeyHash::Key& key = KeyHash::random_key());
    Rib(const Rib&) = delete;
    Rib& operator=(const Rib&) = delete;

    // Adds or updates a local agent.
    // - Same endpoint: refreshed, or changed if state, name, session, capabilities or origin
    //   differ.
    // - Another endpoint: moved.
    // - An agent from the configuration cannot be taken over by a registration (unauthorised). If
    //   it registers from its own endpoint, it is refreshed and otherwise unchanged.
    [[nodiscard]] std::expected<RegisterOutcome, RibError> register_agent(Registration registration,
                                                                          std::uint64_t now_ms);
    // `from` is the sender's endpoint. Port, MAC and IP address must be the agent's, and the agent
    // must have registered itself. The operator passes null and may remove any agent; those in the
    // configuration return with the next reload.
    [[nodiscard]] std::expected<void, RibError> deregister_agent(const AgentId& agent,
                                                                 const Endpoint* from);
    // Whether the agent has moved from this endpoint to another UDP port of the same host.
    [[nodiscard]] bool has_left(const AgentId& agent, const Endpoint& from) const;
    [[nodiscard]] std::expected<void, RibError> set_state(const AgentId& agent, AgentState state);
    // Uses only the first five members of `route`, and `offers`. A route that has already expired
    // is stale in the Fib, and is removed by the next expire_routes().
    [[nodiscard]] std::expected<void, RibError> set_route(const RouteRecord& route,
                                                          std::uint64_t now_ms,
                                                          std::span<const Offer> offers = {});
    [[nodiscard]] std::expected<void, RibError> remove_route(const AgentId& agent);

    // Removes agents whose lease has expired, longest overdue first. Checks at most `budget` agents
    // per call. A heartbeat extends the lease. Returns the number of removed agents. Agents that
    // stay get their stability class updated, at most kJudgedPerCall of them per call.
    // `on_gone` gets each removed agent that lost its gate connection and did not reconnect.
    std::size_t expire(std::uint64_t now_ms,
                       const LastHeard& last_heard,
                       std::size_t budget,
                       const std::function<void(const AgentId&)>& on_gone = {});

    // Whether the last expire() has used up its budget.
    [[nodiscard]] bool is_behind_with_leases() const noexcept { return behind_with_leases_; }

    // As expire(), for routes.
    std::size_t expire_routes(std::uint64_t now_ms, std::size_t budget);

    // The host answered a message to this endpoint with "port unreachable". Agents that registered
    // from it are disabled until revive() finds a heartbeat or they register again. Returns their
    // number. An error with a higher IP hop limit than the agent's frames comes from a NAT, which
    // may only have forgotten the port. It counts once an agent with a key has missed a heartbeat.
    // For an agent behind a gate it counts 4 s later. Agents that use a different router address
    // than `at.source` are not affected.
    std::size_t set_unreachable(const Endpoint& at,
                                std::uint64_t now_ms,
                                const LastHeard& last_heard,
                                std::uint8_t ip_hop_limit = 0);

    // For a running agent. A registration or set_state() ends it too.
    void set_silent(const AgentId& agent, bool silent);

    // Those at this socket. If there are many, the next call returns the others.
    [[nodiscard]] std::vector<AgentRecord*> agents_at(const Endpoint& at);

    [[nodiscard]] bool has_agent_at(const Endpoint& at) { return endpoints_.contains(at); }

    // Whether messages for an agent other than `agent` may arrive at this IP address and UDP port.
    [[nodiscard]] bool is_socket_of_other(const Endpoint& at, const AgentId& agent) {
        return endpoints_.has_other(at, agent) || vacated_.had_other(at, agent);
    }

    // Call it in each cycle, before agents are moved or removed. See VacatedSockets.
    void age_vacated_sockets(std::uint64_t now_ms) { vacated_.advance(now_ms); }

    // Checks `budget` unreachable agents, in turn. Returns how many are reachable again.
    [[nodiscard]] std::size_t revive(std::uint64_t now_ms,
                                     const LastHeard& last_heard,
                                     std::size_t budget);

    // See Leases.
    void restart_leases(std::uint64_t now_ms) noexcept { leases_.restart(now_ms); }

    void hold_leases(std::uint16_t port, std::uint64_t until_ms) { leases_.hold(port, until_ms); }

    // The interval of heartbeats that is enough for idle agents: 1 to 15 s.
    [[nodiscard]] std::uint32_t heartbeat_ms() const noexcept;

    // The agent's heartbeats no longer count, so it registers again. It must have a session.
    void end_session_key(const AgentId& agent);

    // When expire() or expire_routes() next has work, or a little earlier; nullopt: never.
    [[nodiscard]] std::optional<std::uint64_t> next_deadline_ms() const;

    // Number of routes to the router, including those that are not in use.
    [[nodiscard]] std::uint32_t routes_to(std::uint16_t router) const;
    // Removes the oldest routes to the router, at most `budget` per call. Returns their number.
    std::size_t remove_routes_to(std::uint16_t router, std::size_t budget);
    // Gives the oldest `count` routes to the router this adjacency, and moves them to the end of
    // its list. Their agents count as changed. Returns their number.
    std::size_t readdress_routes_to(std::uint16_t router,
                                    std::uint16_t adjacency,
                                    std::size_t count);

    // Agents whose session or route has changed since the FibWriter has looked at them. An agent
    // may occur more than once.
    [[nodiscard]] std::deque<AgentId>& changed() noexcept { return changed_; }

    // Adds the agent to changed().
    void look_again(const AgentId& agent);

    // --- claims of the sessions ---
    // Keeps a list of sessions that other routers do not know yet as they are. Sessions that begin
    // before end_of_restored() count as restored.
    void track_claims();

    void end_of_restored() noexcept { first_update_ = ClaimUpdate::begun; }

    // The first session whose claim is not up to date; null: all are.
    [[nodiscard]] const AgentRecord* first_unclaimed() const noexcept { return unclaimed_.first(); }

    // The same among sessions whose claim was refused.
    [[nodiscard]] const AgentRecord* first_refused() const noexcept { return refused_.first(); }

    [[nodiscard]] std::size_t unclaimed_count() const noexcept { return unclaimed_count_; }

    [[nodiscard]] std::size_t refused_count() const noexcept { return refused_count_; }

    // Other routers know the session. See Registration::moves and Registration::since.
    void set_claimed(const AgentId& agent, std::uint32_t moves, std::uint64_t since);
    // The claim was refused, and is tried again later.
    void set_refused(const AgentId& agent);
    // The agent has registered as before, but this is a new session for other routers.
    void begin_session(const AgentId& agent);

    // Agents whose registration was added, changed or removed since the last call, in order. An
    // agent may occur more than once. Nothing is recorded before note_persist_changes().
    [[nodiscard]] std::vector<AgentId> take_persist_changes() {
        return std::exchange(persist_changes_, {});
    }

    // With `minor`, changes of nothing but epoch, moves and since are added there instead.
    void note_persist_changes(std::vector<AgentId>* minor = nullptr) noexcept {
        minor_changes_ = minor != nullptr ? minor : &persist_changes_;
    }

    // Whether register_agent() would change nothing but the end of the lease.
    [[nodiscard]] bool holds(const Registration& wanted) const;
    // The same, but the epoch may differ. Clients raise it whenever their router was silent.
    [[nodiscard]] bool holds_in_any_epoch(const Registration& wanted) const;

    // The offers of a claim, as a list under this key, which other agents may share. `in_exchange`:
    // number of offers that the agent has had so far; up to that many always fit.
    [[nodiscard]] std::expected<OfferList, RibError> claimed_offers(std::uint64_t key,
                                                                    std::span<const Offer> offers,
                                                                    std::size_t in_exchange,
                                                                    std::uint16_t router = 0,
                                                                    std::uint64_t tenant = 0);

    // Counts the offers of claims in offers_held().
    void count_claimed_offers(std::uint16_t router,
                              std::size_t count,
                              bool more,
                              TenantSlot tenant = TenantSlots::kNone) {
        if (more) {
            providers_.add(TableUser::router(router, tenant), count);
            offers_claimed_ += count;
        } else {
            providers_.remove(TableUser::router(router, tenant), count);
            offers_claimed_ -= count;
        }
    }

    [[nodiscard]] std::uint64_t offers_claimed() const noexcept { return offers_claimed_; }

    // The offers with their texts.
    [[nodiscard]] std::vector<Offer> offers_of(std::span<const HeldOffer> held) const;

    [[nodiscard]] OfferNames& names() noexcept { return names_; }

    [[nodiscard]] const OfferNames& names() const noexcept { return names_; }

    // Different names and patterns on offer, and the sum of all agents' offers.
    [[nodiscard]] std::uint32_t names_held() const noexcept { return names_.names_held(); }

    [[nodiscard]] std::uint32_t patterns_held() const noexcept { return names_.patterns_held(); }

    [[nodiscard]] std::uint64_t offers_held() const noexcept { return providers_.taken(); }

    // What agents behind the port have taken of a table, and what they may still take: of `agents`,
    // `names`, `patterns` or `providers`.
    [[nodiscard]] std::uint64_t taken_by_port(Shared table, std::uint16_t port) const;
    [[nodiscard]] std::uint64_t room_for_port(Shared table, std::uint16_t port) const;

    [[nodiscard]] const AgentRecord* find_agent(const AgentId& agent) const;
    [[nodiscard]] const RouteRecord* find_route(const AgentId& agent) const;

    [[nodiscard]] const Agents& agents() const noexcept { return agents_; }

    [[nodiscard]] const Routes& routes() const noexcept { return routes_; }

    [[nodiscard]] std::uint32_t agents_on_port(std::uint16_t port) const;

    [[nodiscard]] const TokenCounts& tokens() const noexcept { return tokens_; }

    // Whether the port has not used its part of the reserve of the route table.
    [[nodiscard]] bool has_few_agents(std::uint16_t port) const;

    // Agents that are local or have a route.
    [[nodiscard]] std::size_t route_count() const noexcept {
        return agents_.size() + routes_.size() - both_;
    }

    [[nodiscard]] bool is_full() const noexcept {
        return route_count() >= limits_.routes_max || agents_.size() >= limits_.local_max;
    }

    [[nodiscard]] std::uint32_t routes_max() const noexcept { return limits_.routes_max; }

    // routing_table_version: incremented with every change, also of claims.
    [[nodiscard]] std::uint64_t version() const noexcept { return version_; }

    // Applies to new records. Existing ones stay, and keep their lease until it is refreshed.
    void set_limits(const RibLimits& limits) noexcept;
    // The number of other routers in the cluster, which share the tables.
    void set_other_routers(unsigned count) noexcept;

    // The tenants that have a part of each table, as in Credentials. Default: none.
    void share_among(std::span<const std::uint64_t> tenants);
    // Of `agents`, `names`, `patterns` or `providers`.
    [[nodiscard]] const TenantShares& tenant_shares(Shared table) const;

    // Of the tenants in Fib entries and providers.
    [[nodiscard]] TenantSlots& tenant_slots() noexcept { return tenant_slots_; }

    [[nodiscard]] const TenantSlots& tenant_slots() const noexcept { return tenant_slots_; }

  private:
    friend class FibWriter;

    using Outcome = std::expected<RegisterOutcome, RibError>;

    static constexpr std::size_t kJudgedPerCall = 64;

    struct RouterRoutes {
        std::uint32_t count = 0;
        IntrusiveList<RouteRecord, &RouteRecord::sibling> routes;
    };

    using Updates = IntrusiveList<AgentRecord, &AgentRecord::unclaimed>;

    // For the FibWriter.
    [[nodiscard]] AgentRecord* session_of(const AgentId& agent);

    [[nodiscard]] bool has(const AgentId& agent) const {
        return agents_.contains(agent) || routes_.contains(agent);
    }

    std::uint32_t next_version() noexcept { return static_cast<std::uint32_t>(++version_); }

    [[nodiscard]] Outcome add(Registration&& registration, std::uint64_t now_ms);
    [[nodiscard]] Outcome renew(AgentRecord& record, Registration&& wanted, std::uint64_t now_ms);
    [[nodiscard]] std::optional<RibError> check_room(const AgentId& agent) const;
    [[nodiscard]] std::optional<RibError> check_port(const Registration& wanted) const;
    // Null: the table is not one of offers.
    [[nodiscard]] const SharedTable* offer_table(Shared table) const;
    [[nodiscard]] bool judge(AgentRecord& record, std::uint64_t now_ms) const;
    void set_reachable(AgentRecord& record, bool reachable);
    void touch(const AgentId& agent, Origin before, Origin now, bool minor = false);
    void count_token(const Registration& agent, int change);
    void replace_registration(AgentRecord& record, Registration&& wanted);
    void withdraw(const AgentId& agent);
    void note_update(AgentRecord& record, ClaimUpdate update);
    void put_update(AgentRecord& record, ClaimUpdate update, bool refused);
    [[nodiscard]] bool is_list_of(const OfferList& held, std::span<const Offer> offers) const;
    // Stores all offers or none. `in_exchange`: number of offers released for them. Up to that
    // many always fit.
    [[nodiscard]] std::expected<OfferList, RibError> hold_offers(const TableUser& user,
                                                                 std::span<const Offer> offers,
                                                                 std::size_t in_exchange,
                                                                 std::uint64_t key = 0);
    [[nodiscard]] std::optional<RibError> check_providers(const TableUser& user,
                                                          std::size_t count,
                                                          std::size_t in_exchange) const;
    [[nodiscard]] std::expected<std::uint32_t, RibError> hold_offer(const TableUser& user,
                                                                    const Offer& offer,
                                                                    std::size_t of_its_kind);
    // Counts the old offers no longer for `before`, and the new ones for `now`.
    void put_offers(OfferList& held,
                    const TableUser& before,
                    OfferList&& next,
                    const TableUser& now);
    void change_route(RouteRecord& record, const RouteRecord& wanted, std::uint64_t now_ms);
    void drop_route(const AgentId& agent);
    void join_router(RouteRecord& route);
    void leave_router(RouteRecord& route);

    RibLimits limits_;
    OfferNames names_;  // before the records, which use them
    OfferLists lists_{names_};
    SharedTable providers_;             // a place for each offer of each agent
    std::uint64_t offers_claimed_ = 0;  // of these
    Agents agents_;
    Routes routes_;
    FairShares ports_;      // the places of agents; user 0 stands for the other routers
    TenantShares tenants_;  // the places of agents here
    std::unordered_map<std::uint16_t, RouterRoutes> routes_per_router_;
    TenantSlots tenant_slots_;
    TokenCounts tokens_;
    std::size_t both_ = 0;  // local agents that have a route, too
    Leases leases_;
    EndpointIndex<AgentRecord, &AgentRecord::neighbour> endpoints_;
    VacatedSockets vacated_;
    std::set<AgentId> unreachable_;
    AgentId looked_at_;                                 // last agent that revive() checked
    TimingWheel<RouteRecord, &RouteRecord::due> ends_;  // routes that expire
    std::deque<AgentId> changed_;
    Updates unclaimed_;
    Updates refused_;
    std::size_t unclaimed_count_ = 0;
    std::size_t refused_count_ = 0;
    ClaimUpdate first_update_ = ClaimUpdate::restored;  // of sessions that begin now
    bool tracks_claims_ = false;
    bool behind_with_leases_ = false;
    std::vector<AgentId> persist_changes_;
    std::vector<AgentId>* minor_changes_ = nullptr;  // null: no changes are recorded
    std::uint64_t version_ = 0;
};

}  // namespace posthaste::routing
