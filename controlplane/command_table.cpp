// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/command_table.h"

#include <algorithm>
#include <array>

#include "controlplane/admin/change_log.h"
#include "controlplane/admin/command_access.h"
#include "controlplane/command_calls.h"
#include "controlplane/command_parameters.h"
#include "controlplane/operations.h"
#include "controlplane/process/log.h"
#include "controlplane/trace/trace_commands.h"

namespace posthaste::controlplane {

namespace {

using gossip::membership::KeyAction;

constexpr std::array kCommands{
    Command{"agent add",
            kAgentOnly,
            kAdditionOptions,
            "Attach an agent without a registration.",
            nullptr,
            begin_agent_add},
    Command{"agent drain",
            kAgentOnly,
            {},
            "Drain an agent: it still receives frames, but no new conversations.",
            nullptr,
            [](Operations& o, const Arguments& a) {
                return o.set_state(a.agent("agent"), routing::AgentState::draining);
            }},
    Command{"agent owner",
            kAgentOnly,
            {},
            "Show who holds an id, with which key, and its last conflict.",
            [](Operations& o, const Arguments& a) { return o.show_owner(a.agent("agent")); }},
    Command{"agent release",
            kAgentOnly,
            {},
            "Give an id to the next other agent that registers it within ten minutes.",
            [](Operations& o, const Arguments& a) { return o.release_id(a.agent("agent")); }},
    Command{"agent remove",
            kAgentOrPort,
            kRemovalOptions,
            "Remove an agent, or all of a port, registered or added by command.",
            nullptr,
            begin_agent_remove},
    Command{"agent undrain",
            kAgentOnly,
            {},
            "Set a draining or stopped agent to running.",
            nullptr,
            [](Operations& o, const Arguments& a) {
                return o.set_state(a.agent("agent"), routing::AgentState::running);
            }},
    Command{"capture",
            {},
            kCaptureOptions,
            "Capture frames as pcapng, dropped ones with their reason.",
            nullptr,
            [](Operations& o, const Arguments& a) { return begin_capture(o.tracing(), a); }},
    Command{"check",
            {},
            {},
            "Judge the health of this router, as a plugin of Nagios does.",
            [](Operations& o, const Arguments&) { return o.check(); }},
    Command{"clear counters",
            {},
            {},
            "Count the frames of show ports, drops, lcores and stages from 0. Metrics go on.",
            [](Operations& o, const Arguments&) { return o.clear_counters(); }},
    Command{"cluster check",
            {},
            kCheckOptions,
            "Check that all members are there, and compare the route data of all routers.",
            nullptr,
            run_check},
    Command{"cluster force-leave",
            kMemberOnly,
            kForceLeaveOptions,
            "Mark a failed member as left.",
            [](Operations& o, const Arguments& a) {
                return of_cluster(o, [&a](ClusterCommands& cluster) {
                    return cluster.force_leave(a.text("member"), a.has("prune"));
                });
            }},
    Command{"cluster join", kSeeds, {}, "Join the cluster through one of its members.", run_join},
    Command{
        "cluster keys install",
        kKeyOnly,
        {},
        "Install an encryption key on all members, without using it yet.",
        nullptr,
        [](Operations& o, const Arguments& a) { return change_keys(o, KeyAction::install, a); }},
    Command{"cluster keys list",
            {},
            {},
            "List the encryption keys of all members.",
            nullptr,
            [](Operations& o, const Arguments& a) { return change_keys(o, KeyAction::list, a); }},
    Command{"cluster keys remove",
            kKeyOnly,
            {},
            "Remove an unused encryption key from all members.",
            nullptr,
            [](Operations& o, const Arguments& a) { return change_keys(o, KeyAction::remove, a); }},
    Command{"cluster keys use",
            kKeyOnly,
            {},
            "Make all members encrypt with a key. All members must have it.",
            nullptr,
            [](Operations& o, const Arguments& a) { return change_keys(o, KeyAction::use, a); }},
    Command{"cluster leave",
            {},
            {},
            "Leave the cluster until the router restarts.",
            [](Operations& o, const Arguments&) {
                return of_cluster(o, [](ClusterCommands& cluster) { return cluster.leave(); });
            }},
    Command{"events",
            {},
            kEventOptions,
            "Show new events of agents, ports, members and routes.",
            nullptr,
            run_events},
    Command{"handover",
            {},
            {},
            "End at once, for a new process that takes over (posthaste --replace).",
            [](Operations& o, const Arguments&) { return o.hand_over(); }},
    Command{"help",
            kHelpWords,
            {},
            "List all commands, or those beginning with WORDS.",
            [](Operations&, const Arguments& a) { return help_of(commands(), a.texts("words")); }},
    Command{"lookup",
            kAgentOnly,
            {},
            "Explain how the router would forward a frame to an agent.",
            [](Operations& o, const Arguments& a) { return o.lookup(a.agent("agent")); }},
    Command{"policy test",
            kPayloadOnly,
            kPolicyTestOptions,
            "Show the rules that a payload matches, and the deciding policy of each port.",
            [](Operations& o, const Arguments& a) {
                return o.test_policies({.payload = a.bytes("payload"),
                                        .port = a.text("port"),
                                        .capability = a.text("capability")});
            }},
    Command{"rekey",
            {},
            {},
            "Replace the secret hash key of the route table.",
            [](Operations& o, const Arguments&) { return o.rekey(); }},
    Command{
        "reload",
        {},
        {},
        "Read the configuration file again and apply the changes.",
        nullptr,
        [](Operations& o, const Arguments& a) { return o.reload(a.caller.answer_within_ms()); }},
    Command{"route add",
            kRouteTarget,
            kRouteOptions,
            "Add a route to an agent at another router.",
            [](Operations& o, const Arguments& a) {
                return o.add_route(a.agent("agent"), a.text("router"), a.number("seconds", 0));
            }},
    Command{"route remove",
            kAgentOnly,
            {},
            "Remove the route to an agent.",
            [](Operations& o, const Arguments& a) { return o.remove_route(a.agent("agent")); }},
    Command{"router restore",
            kRouterOnly,
            {},
            "Enable the routes through a router again.",
            [](Operations& o, const Arguments& a) {
                return o.withdraw_router(a.text("router"), false);
            }},
    Command{"router withdraw",
            kRouterOnly,
            {},
            "Disable all routes through a router at once, until router restore.",
            [](Operations& o, const Arguments& a) {
                return o.withdraw_router(a.text("router"), true);
            }},
    Command{"show agent",
            kAgentOnly,
            {},
            "Show the details of an agent.",
            [](Operations& o, const Arguments& a) { return o.show_agent(a.agent("agent")); }},
    Command{"show agents",
            {},
            kPortPageOptions,
            "List the agents attached to this router.",
            [](Operations& o, const Arguments& a) { return o.show_agents(page_of(a)); }},
    Command{"show capabilities",
            {},
            kPageOptions,
            "List the capabilities, with the number of agents that offer each.",
            [](Operations& o, const Arguments& a) { return o.show_capabilities(page_of(a)); }},
    Command{"show capability",
            kCapabilityOnly,
            kCapabilityOptions,
            "List the agents that offer a capability, with their location.",
            [](Operations& o, const Arguments& a) {
                return o.show_capability(a.text("capability"), page_of(a), a.has("all"));
            }},
    Command{"show claims",
            kAgentOnly,
            {},
            "List the claims of all routers to an agent, and the one that is valid.",
            [](Operations& o, const Arguments& a) {
                return of_cluster(o, [&a](ClusterCommands& cluster) {
                    return cluster.show_claims(a.agent("agent"));
                });
            }},
    Command{"show config",
            {},
            {},
            "Show the running configuration.",
            [](Operations& o, const Arguments&) { return o.show_config(); }},
    Command{"show conflicts",
            {},
            {},
            "Show duplicate agents, duplicate member names and inconsistent data.",
            [](Operations& o, const Arguments&) {
                return of_cluster(
                    o, [](ClusterCommands& cluster) { return cluster.show_conflicts(); });
            }},
    Command{"show discovery",
            {},
            {},
            "Show counters of the queries for unknown agents.",
            [](Operations& o, const Arguments&) { return o.show_discovery(); }},
    Command{"show drops",
            {},
            kDropOptions,
            "Show dropped frames by port and reason.",
            [](Operations& o, const Arguments& a) { return o.show_drops(a.has("all")); }},
    Command{"show fast-path",
            {},
            {},
            "Show the fast path's share of each port's messages, and why frames left it.",
            [](Operations& o, const Arguments&) { return o.show_fast_path(); }},
    Command{"show gossip",
            {},
            {},
            "Show counters of cluster messages, by type.",
            [](Operations& o, const Arguments&) {
                return of_cluster(o,
                                  [](ClusterCommands& cluster) { return cluster.show_gossip(); });
            }},
    Command{"show lcores",
            {},
            {},
            "Show the threads with their load and frame counters.",
            [](Operations& o, const Arguments&) { return o.show_lcores(); }},
    Command{"show log",
            {},
            kLogOptions,
            "Show the last lines of the log.",
            [](Operations& o, const Arguments& a) { return o.show_log(a.number("limit", 100)); }},
    Command{"show lookup",
            {},
            {},
            "Show lookup hits, misses and latency.",
            [](Operations& o, const Arguments&) { return o.show_lookup(); }},
    Command{"show memory",
            {},
            {},
            "Show planned and used memory of tables, pools and the process.",
            [](Operations& o, const Arguments&) { return o.show_memory(); }},
    Command{"show metrics",
            {},
            {},
            "Show all metrics, as /metrics does.",
            [](Operations& o, const Arguments&) { return o.show_metrics(); }},
    Command{"show neighbours",
            {},
            kPortPageOptions,
            "List the neighbour table (ARP and ND).",
            [](Operations& o, const Arguments& a) { return o.show_neighbours(page_of(a)); }},
    Command{"show peers",
            {},
            kPageOptions,
            "List the members of the cluster, with their state.",
            [](Operations& o, const Arguments& a) {
                return of_cluster(
                    o, [&a](ClusterCommands& cluster) { return cluster.show_peers(page_of(a)); });
            }},
    Command{"show policies",
            {},
            {},
            "Show the content policies, their matches and their compilation.",
            [](Operations& o, const Arguments&) { return o.show_policies(); }},
    Command{"show policy",
            kPolicyOnly,
            kPageOptions,
            "List the rules of a policy, with the matches of each.",
            [](Operations& o, const Arguments& a) {
                return o.show_policy(a.text("policy"), page_of(a));
            }},
    Command{"show ports",
            {},
            {},
            "Show the ports, with link state and counters.",
            [](Operations& o, const Arguments&) { return o.show_ports(); }},
    Command{"show rates",
            {},
            kRateOptions,
            "Show frames, bits and drops a second, by port.",
            [](Operations& o, const Arguments& a) { return o.show_rates(a.number("seconds", 1)); }},
    Command{"show rekey",
            {},
            {},
            "Show the last replacement of the hash key, and the triggers of the next.",
            [](Operations& o, const Arguments&) { return o.show_rekey(); }},
    Command{"show routers",
            {},
            {},
            "Show the other routers and whether they are reachable.",
            [](Operations& o, const Arguments&) { return o.show_routers(); }},
    Command{"show routes",
            {},
            kRoutePageOptions,
            "List the routes to agents at other routers.",
            [](Operations& o, const Arguments& a) { return o.show_routes(page_of(a)); }},
    Command{"show shared-addresses",
            {},
            {},
            "Show the addresses shared with other routers, and which router serves them.",
            [](Operations& o, const Arguments&) { return o.show_shared_addresses(); }},
    Command{"show stages",
            {},
            {},
            "Show the pipeline stages, with the cost per frame.",
            [](Operations& o, const Arguments&) { return o.show_stages(); }},
    Command{"show store",
            {},
            {},
            "Show saved registrations, and those that wait to be written.",
            [](Operations& o, const Arguments&) { return o.show_store(); }},
    Command{"show top",
            {},
            kTopOptions,
            "Show the most used routes, and what top shows.",
            [](Operations& o, const Arguments& a) { return o.show_top(a.number("limit", 20)); }},
    Command{"show topology",
            {},
            {},
            "Draw the routers of the cluster, with link state and agents.",
            [](Operations& o, const Arguments&) {
                return of_cluster(o,
                                  [](ClusterCommands& cluster) { return cluster.show_topology(); });
            }},
    Command{"show version",
            {},
            {},
            "Show the version, state and uptime of this router.",
            [](Operations& o, const Arguments&) { return o.show_version(); }},
    Command{"show versions",
            {},
            kPageOptions,
            "Show how far each router's data is replicated.",
            [](Operations& o, const Arguments& a) {
                return of_cluster(o, [&a](ClusterCommands& cluster) {
                    return cluster.show_versions(page_of(a));
                });
            }},
    Command{"tenant",
            {},
            {},
            "Show the tenants, their agents, and which of their secrets are in use.",
            [](Operations& o, const Arguments&) { return o.show_tenants(); }},
    Command{"top",
            {},
            kTopOptions,
            "Show the agents that send and receive most frames now (sampled, no multicast).",
            [](Operations& o, const Arguments& a) { return o.top(a.number("limit", 20)); }},
    Command{"trace",
            {},
            kTraceOptions,
            "Show the next frames with the verdict of each stage.",
            nullptr,
            [](Operations& o, const Arguments& a) { return begin_trace(o.tracing(), a); }},
    Command{"tree",
            {},
            {},
            "Return all commands as JSON, for completion.",
            [](Operations& o, const Arguments&) -> Outcome {
                return describe_commands(commands(), names_of(o));
            }},
};

static_assert(std::ranges::is_sorted(kCommands, {}, &Command::path),
              "the rows of kCommands are in alphabetical order");

}  // namespace

Commands commands() noexcept {
    return kCommands;
}

Reply execute(Operations& operations,
              std::span<const std::string> words,
              const NamedValues& named,
              const Caller& caller) {
    auto parsed = parse_command(commands(), names_of(operations), words, named);
    if (!parsed) {
        return {tl::unexpected(parsed.error()), nullptr};
    }
    parsed->arguments.caller = caller;
    const Command& command = *parsed->command;
    if (caller.read_only && !is_for_monitoring(command)) {
        return {refuse(code::refused,
                       "'" + std::string(command.path) +
                           "' needs the admin socket; this one is for monitoring")};
    }
    Reply reply = command.begin != nullptr
                      ? command.begin(operations, parsed->arguments)
                      : Reply{command.run(operations, parsed->arguments), nullptr};
    if (const auto line = change_line(command, parsed->arguments, reply); line.has_value()) {
        log_at(LogLevel::notice, operations.has_line_for_change() ? "" : "changes", *line);
    }
    return reply;
}

}  // namespace posthaste::controlplane
