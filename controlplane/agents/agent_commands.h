// SPDX-License-Identifier: BSD-3-Clause
// AgentCommands: the commands that show and change agents. Before the answer, the lcores apply a
// change, and the store has written it if it keeps the agent. Control thread only.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "controlplane/agents/outage_notices.h"
#include "controlplane/agents/patterns.h"
#include "controlplane/core/control_clock.h"
#include "controlplane/core/module.h"
#include "controlplane/core/publisher.h"
#include "controlplane/neighbours/neighbours.h"
#include "controlplane/routes/fib_maintenance.h"
#include "controlplane/routes/router_table.h"
#include "controlplane/store/store_module.h"

namespace posthaste::controlplane {

struct AgentAddition {
    routing::AgentId agent;
    std::string port;
    routing::IpAddress address;
    std::optional<std::uint16_t> udp_port;  // nullopt: the port on which the agents' frames arrive
    std::optional<routing::Mac> mac;        // nullopt: resolved by ARP or ND
    std::string name;
    std::vector<std::string> capabilities;
};

class AgentCommands final : public Module {
  public:
    struct Parts {
        const Config& config;
        const ControlClock& clock;
        routing::Fib& fib;
        routing::Rib& rib;
        Publisher& publisher;
        StoreModule& store;
        const Neighbours& neighbours;
        const FibMaintenance& fib_maintenance;
        RouterTable& router_table;
        Patterns& patterns;
        OutageNotices& outage_notices;
    };

    static const ModuleInterface kInterface;

    explicit AgentCommands(const Parts& parts) : parts_(parts) {}

    // {agents: [{agent, name: string|null, state: "running"|"draining"|"stopped", origin:
    // "registered"|"configured"|"operator", port, address, udp_port, unreachable: its host
    // reported no process at the port, mac: string|null (not yet resolved), expires_in_ms:
    // number|null (never), moves, secret: as describe_secret(), capability_count}], total: agents
    // at this router, or on the port, next: string|null}
    //
    // Not sorted. An agent that stays registered appears exactly once over all pages. If the
    // table was rebuilt in between, the error is stale_cursor. not_found: no port of that name.
    // `secret`: only agents with the secret of this id, or with "none"; empty: all.
    // `name`: only agents whose name contains it, in any case. `total` ignores both.
    [[nodiscard]] Outcome show_agents(const Page& page,
                                      const std::string& secret,
                                      const std::string& name);

    // {agent, name, state, origin, port, address, udp_port, unreachable, mac, expires_in_ms, moves:
    // as above, lease_ms: number|null, last_heard_ms: ago|null, registered_ms: ago, stability:
    // "normal"|"stable"|"unstable", used_ms: ago|null (no sampled frame), frames_estimated:
    // frames to the agent, from samples, epoch: of its session, as reported, multi: it may be
    // attached to several routers, capabilities: [NAME[@PRIORITY][*WEIGHT]], patterns: [KIND
    // TEXT[@PRIORITY][*WEIGHT]], load_per_mille, queue_depth: as last reported}
    //
    // not_found: the agent is not attached to this router. The message tells if there is a route
    // to another router.
    [[nodiscard]] Outcome show_agent(const routing::AgentId& agent);

    // {agent, outcome: "added"|"changed"|"moved"|"refreshed"}
    //
    // For agents that registered in band, this answer and the next two wait until the change is
    // on disk. refused: the store accepts no changes now. failed: the change is made but not yet
    // on disk.
    [[nodiscard]] Reply add_agent(const AgentAddition& addition);
    // {agent, port: its name, removed: 1, left: agents on the port, outcome: "removed"}; conflict:
    // the ini file configures the agent.
    [[nodiscard]] Reply remove_agent(const routing::AgentId& agent);
    // {agent: null, port, removed: count, left: agents on the port, outcome: "removed"|"unfinished"
    // (`wait_ms` was too short; repeat the command)}. Agents that the ini file configures stay.
    [[nodiscard]] Reply remove_agents(const std::string& port, std::uint64_t wait_ms);
    // {agent, outcome: the new state}. An agent that registered in band may change it again.
    [[nodiscard]] Reply set_state(const routing::AgentId& agent, routing::AgentState state);

  private:
    [[nodiscard]] Json agent_row(const routing::AgentRecord& record) const;
    [[nodiscard]] std::string mac_of(const routing::Endpoint& endpoint) const;

    Parts parts_;
};

}  // namespace posthaste::controlplane
