// SPDX-License-Identifier: BSD-3-Clause
// The records of the Rib: sessions of local agents, and static routes. Plain values.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "routing/base/agent_id.h"
#include "routing/base/intrusive_list.h"
#include "routing/base/timing_wheel.h"
#include "routing/capability/offer.h"
#include "routing/capability/offer_lists.h"
#include "routing/frame/message.h"
#include "routing/identity/credentials.h"
#include "routing/lookup/endpoint.h"
#include "routing/rib/move_rate.h"

namespace posthaste::routing {

// Who created a record. Precedence: registered < operator_set < configured. An origin may change or
// replace records of its own or a lower precedence.
enum class Origin : std::uint8_t {
    registered = 1,    // by a frame from the agent; has a lease
    configured = 2,    // [agent] or [route] section; has no lease, removed by a reload
    operator_set = 3,  // posthastectl; like configured, but until removed or restart
};

inline constexpr std::array<std::string_view, 4> kOriginNames = {
    "", "registered", "configured", "operator"};

inline constexpr std::size_t kAgentNameMax = 255;  // bytes of UTF-8

struct Registration {
    AgentId agent;
    Endpoint endpoint;
    Origin origin = Origin::registered;
    AgentState state = AgentState::running;
    bool multi = false;             // the agent may be attached to several routers at once
    std::uint8_t ip_hop_limit = 0;  // that its register had on arrival; 0: not known
    bool is_extended = false;  // its register had that flag, so it sends a heartbeat each second
    bool has_gate = false;     // its socket is closed whenever it loses its connection
    bool is_stranger = false;  // it has no token, and its gate does not vouch for it
    bool reports_outages = false;  // its client reports every outage to the application
    std::uint32_t epoch = 0;       // session number chosen by the agent; 0: none
    // How often it has moved between routers, and when this session began, as its claim says. 0: it
    // has had no claim.
    std::uint32_t moves = 0;
    std::uint64_t since = 0;
    // 0: the default. Clamped to the limits; for registered agents only
    std::uint32_t lease_ms = 0;
    // The router's uptime when the session began, if no router had the agent then; otherwise 0.
    std::uint32_t unknown_until_ms = 0;
    std::string name;             // may be empty
    std::vector<Offer> offers{};  // no duplicates; empty in an AgentRecord, which has its own
    Credentials credentials{};
};

// What the claim of a session still lacks. Other routers know the session by its claim.
enum class ClaimUpdate : std::uint8_t {
    none,
    changed,
    restored,  // it is from before a restart
    begun,
};

struct AgentRecord {
    Registration registration;
    std::uint64_t registered_at_ms = 0;
    std::uint64_t heard_ms = 0;  // last heartbeat or registration that the Rib knows of
    // 0: never. Heartbeats are taken into account when it is reached
    std::uint64_t deadline_ms = 0;
    std::uint32_t moves = 0;
    Stability stability = Stability::normal;
    OfferList offers{};
    ClaimUpdate update = ClaimUpdate::none;
    bool refused = false;       // the claim could not be brought up to date
    bool unreachable = false;   // its host reports the UDP port as closed; see set_unreachable()
    bool silent = false;        // a provider whose heartbeats are missing
    bool disconnected = false;  // its gate has reported a closed port since it was last heard
    bool drained = false;       // by an operator; lasts until `agent undrain` or another process
    std::uint16_t left_udp_port = 0;  // UDP port on the same host before the last move; 0: none
    mutable std::uint8_t prompt_looks = 0;  // in a row, at which its last heartbeat was recent
    // Private to the Rib and the FibWriter.
    std::uint32_t slot_ms = 0;  // lease slot when last read, modulo 2^32
    MoveRate rate{};
    WheelPlace<AgentRecord> due{};
    ListPlace<AgentRecord> neighbour{};  // in the EndpointIndex
    ListPlace<AgentRecord> unclaimed{};  // list of sessions without an up-to-date claim

    // State reported to others. An unreachable agent counts as stopped, a silent one as draining.
    [[nodiscard]] AgentState state() const noexcept {
        return unreachable ? AgentState::stopped
               : silent    ? AgentState::draining
                           : registration.state;
    }
};

struct RouteRecord {
    AgentId agent;
    std::uint16_t router = 0;     // index in the RouterTable
    std::uint16_t adjacency = 0;  // index in the ForwardingState
    Origin origin = Origin::configured;
    std::uint64_t expires_at_ms = 0;  // 0: never
    // Set by the Rib.
    OfferList offers{};
    Stability stability = Stability::normal;
    std::uint32_t fresh_until_ms = 0;  // as in the Fib entry
    std::uint64_t since_ms = 0;
    MoveRate rate{};
    WheelPlace<RouteRecord> due{};
    ListPlace<RouteRecord> sibling{};  // list of routes to the same router
};

}  // namespace posthaste::routing
