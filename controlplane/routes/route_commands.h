// SPDX-License-Identifier: BSD-3-Clause
// RouteCommands: the commands, metrics and health checks about other routers and the routes to
// agents there. A change is published before its answer. Control thread only.
#pragma once

#include <string>

#include "controlplane/command/sliced_reply.h"
#include "controlplane/core/control_clock.h"
#include "controlplane/core/module.h"
#include "controlplane/core/publisher.h"
#include "controlplane/neighbours/neighbours.h"
#include "controlplane/routes/mtu_probes.h"
#include "controlplane/routes/path_tests.h"
#include "controlplane/routes/router_table.h"
#include "routing/rib/fib_writer.h"

namespace posthaste::controlplane {

class RouteCommands final : public Module {
  public:
    struct Parts {
        const Config& config;
        const ControlClock& clock;
        const routing::Fib& fib;
        routing::Rib& rib;
        Publisher& publisher;
        const Neighbours& neighbours;
        RouterTable& router_table;
        const routing::FibWriter& fib_writer;
        const PathTests& path_tests;
        const MtuProbes& mtu_probes;
    };

    static const ModuleInterface kInterface;

    explicit RouteCommands(const Parts& parts) : parts_(parts) {}

    static constexpr std::size_t kReportedMax = 64;

    // Has rows only for routers that may have a finding: at most kReportedMax, unreachable ones
    // first.
    void report(Json& snapshot) override;
    // The rows of all routers.
    [[nodiscard]] Slice report_all() const;

    // {routes: [{agent, router, origin: "configured"|"operator"|"claimed", in_use, resolved: the
    // MAC address of the router is known, expires_in_ms: number|null (never)}], total, next}
    //
    // Static routes, then agents that are reached by a claim. in_use is false if the router is
    // withdrawn or out, if the route has expired, or if the agent's session here has precedence.
    // Page::router and Page::port select the routes, and `total` counts those.
    [[nodiscard]] Outcome show_routes(const Page& page);

    // [{router, address, port, udp_port, next_hop: the router or a gateway, mac: string|null,
    // resolved, withdrawn: by the operator, out: failed or left, as the cluster reports, path:
    // "up"|"down"|"untested", whether it answers at `address`, second_address: string|null,
    // second_path: as path, or null, on_second_path: the main path (path_set.h) does not lead to
    // `address`, reached: directly or by a detour, detour: the router in between|null, path_mtu:
    // bytes, the least of the direct paths in use|null if none is up, member: of the cluster,
    // routes: count, paths_in_use: count}]
    //
    // port, next_hop, mac and resolved are those of the first path.
    [[nodiscard]] Reply show_routers();

    // [{router, address, port, next_hop: the router or a gateway, state: "up"|"partial"|"down"|
    // "untested", in_use: it carries messages, missed: it is down but should work, mtu: bytes|null
    // while it is not up, tests, answers: counts since its port last came up}]
    [[nodiscard]] Reply show_paths();

    // {router, outcome: "withdrawn"|"restored"|"unchanged"}
    [[nodiscard]] Outcome withdraw_router(const std::string& router, bool withdrawn);

    // {agent, router, seconds: number|null (for ever), outcome: "added"|"changed"|"unchanged"}
    // `seconds` 0: for ever.
    [[nodiscard]] Outcome add_route(const routing::AgentId& agent,
                                    const std::string& router,
                                    unsigned seconds);
    // {agent, outcome: "removed"}; conflict: the ini file configures the route.
    [[nodiscard]] Outcome remove_route(const routing::AgentId& agent);

    // {agent, answer: "local"|"remote"|"unknown", forwarded: bool, drop: reason|null, error:
    // error code name for the sender|null, steps: [{step, result, detail: one sentence}]}
    //
    // Tells how the router would handle a frame from an edge port to this agent now. The steps
    // are in the order of the decisions and end with the answer: "fib" (local, remote, unknown),
    // "state" (running, draining, stopped), "endpoint" (port, address, udp port) or "router"
    // (name, address), "detour" (the router in between), "paths" (the number in use, if several),
    // "route" (withdrawn, stale; the answer is then unknown), "adjacency" (resolved, unresolved,
    // none), "egress" (up, down), "mtu" (largest payload).
    //
    // forwarded is also true for a frame that would first wait for a MAC address.
    [[nodiscard]] Outcome lookup(const routing::AgentId& agent);

  private:
    Parts parts_;
};

}  // namespace posthaste::controlplane
