// SPDX-License-Identifier: BSD-3-Clause
// Operations: everything an operator can read and do on the running router, one function for each
// command of the admin socket. Control thread only.
//
// The command table calls these functions. The form of the arguments has been checked. Each call
// must return well under a millisecond and never wait. The result becomes `data` of the answer.
//
// The keys listed here are a contract: all of them are always present, and null where there is
// no value. Counters are totals since the start unless the text says otherwise. Units are in the
// names (_ms, _bytes, _percent). A key without a unit is a count, a name or a flag.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "controlplane/admin/change_log.h"
#include "controlplane/cluster/live_cluster.h"
#include "controlplane/command/command_arguments.h"
#include "controlplane/command/event_log.h"
#include "controlplane/command/outcome.h"
#include "controlplane/command/streaming_reply.h"
#include "controlplane/config/config.h"
#include "controlplane/control_loop.h"
#include "controlplane/core/stall_watch.h"
#include "controlplane/ports/counter_base.h"
#include "controlplane/ports/rates.h"
#include "controlplane/reload/reload.h"
#include "controlplane/router.h"
#include "controlplane/workers/fast_path_totals.h"
#include "routing/base/address.h"
#include "routing/base/agent_id.h"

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

struct PolicyTrial {
    std::vector<std::uint8_t> payload;
    std::string port;        // empty: every port
    std::string capability;  // addressed capability; empty: the message is addressed to an agent
};

class Operations {
  public:
    // `log_level` comes from the command line. It overrides the configuration, also after a
    // reload.
    Operations(Router& router, ControlLoop& control_loop, std::optional<LogLevel> log_level);

    // The ports and routers of the configuration, or the running policies, in their order.
    [[nodiscard]] std::vector<std::string> names(ValueKind kind) const;

    // [{name, index, device, driver, role: "edge"|"fabric", addresses: ["10.0.0.1/24"],
    // gateways: ["10.0.0.254"], mac, vlan: number|null, mtu, up: lcores use the port, link:
    // state of the device, link_mbps: number|null, rx_queues, tx_queues, received,
    // received_bytes, resubmitted, copied, sent, punted, dropped, answered, answers_suppressed,
    // transmitted, transmitted_bytes, tx_discarded, tx_backlog: frames now, control_consumed,
    // control_resubmitted, control_dropped, control_originated, missed: frames the device lost
    // because its receive queue was full, rx_errors, no_mbuf, tx_errors, reconnects}]
    //
    // received to answers_suppressed count by ingress port. Between bursts, received +
    // resubmitted + copied == sent + punted + dropped. copied counts the copies for further
    // recipients.
    //
    // Of the punted frames the control thread has answered or learnt from control_consumed,
    // returned control_resubmitted to the workers and dropped control_dropped. It still holds
    // the others.
    //
    // control_originated and the keys that begin with t count by egress port. The others come
    // from the device.
    [[nodiscard]] Outcome show_ports();

    // [{port, address, id, state: "initialize"|"backup"|"master", priority, served_by: address of a
    // router, string|null, times_served, advertisements_sent, advertisements_received,
    // advertisements_refused}], a row for each port that shares an address
    [[nodiscard]] Outcome show_shared_addresses();

    // [{lcore, cpu, role: "control"|"worker", worker: number|null, queues: ["edge0/0"],
    // busy_percent: share of cycles in loops that moved a frame, since the last call or the
    // start, number|null, loops: number|null, received, resubmitted, copied, injected, sent,
    // punted, dropped, transmitted}]
    //
    // In the row of the control thread, received counts frames punted to it, injected those it
    // sent to workers, and dropped its own drops. sent, resubmitted, copied, punted and
    // transmitted are 0, queues is []. busy_percent and loops are null, because it sleeps when
    // it is idle.
    [[nodiscard]] Outcome show_lcores();

    // [{stage, calls, frames, frames_per_call: number|null, cycles_per_frame: number|null}], in
    // the order of the pipeline, summed over all workers.
    [[nodiscard]] Outcome show_stages();

    // {ports: [{port, messages: valid ones and heartbeats, taken: of these, by the fast path,
    // share_percent: number|null}], left: [{port, reason, frames}]: what the stages handled}
    [[nodiscard]] Outcome show_fast_path();

    // {drops: [{port, reason, error: error code name|null, frames, lcores: [{lcore, frames}]}],
    // frames: sum}
    //
    // Sorted by port in the order of the ini file, then by reason in the order of routing::Drop.
    // `lcores` has the lcores with frames > 0, the control thread included. Rows with 0 frames
    // appear only with `all`.
    [[nodiscard]] Outcome show_drops(bool all);

    // {agents: [{agent, name: string|null, state: "running"|"draining"|"stopped", origin:
    // "registered"|"configured"|"operator", port, address, udp_port, unreachable: its host
    // reported no process at the port, mac: string|null (not yet resolved), expires_in_ms:
    // number|null (never), moves, capability_count}], total: agents at this router, or on the port,
    // next: string|null}
    //
    // Not sorted. An agent that stays registered appears exactly once over all pages. If the
    // table was rebuilt in between, the error is stale_cursor. not_found: no port of that name.
    [[nodiscard]] Outcome show_agents(const Page& page);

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

    // {capabilities: [{capability: name or pattern, kind: "name"|"glob"|"regex", providers,
    // available, available_here: local ones of these, bytes, matching: null (a
    // name)|"compiling"|"ready"|"failed" (the pattern matches nothing)}], next, names,
    // names_max, patterns, patterns_max, providers: sum over all agents, providers_max, sets,
    // sets_max, bytes: of all sets, changes, published, waiting: sets with unpublished changes,
    // delayed: turns that left work over, lag_ms_worst,
    //
    // frames: {chosen: {STRATEGY: anycast frames}, to_all: multicast frames with a recipient,
    // copies: made for these, no_provider, failovers: the chosen agent was gone and another one
    // was taken, conversations_kept, conversations_remembered: flow cache hits, names: frames
    // with a capability name, names_hashed: names that were not in the cache of checked names},
    //
    // matching: {matched, unmatched, no_room: lookups of names that no agent offers, nameless:
    // messages to an unknown id without a name, regexes_tried, regexes_refused, builds_failed,
    // patterns_failed: patterns that match nothing now, per_name_max: most patterns that count
    // for one name, names_cut: lookups that found more patterns, databases, bytes: of these}}
    //
    // Changes between two pages may hide or repeat a row.
    [[nodiscard]] Outcome show_capabilities(const Page& page);

    // {capability, id, by: "name"|"pattern", providers: [{agent, router: null (this one)|name,
    // state, priority, weight, load_per_mille, queue_depth}], total: in any state, available,
    // next}
    //
    // Lists the available providers, or all with `all`: local ones first, then by falling
    // priority. not_found: no agent offers the capability.
    [[nodiscard]] Outcome show_capability(const std::string& name, const Page& page, bool all);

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
    // second_path: as path, or null, on_second_path: messages go to second_address, member: of the
    // cluster, routes: count}]
    [[nodiscard]] Outcome show_routers();

    // {neighbours: [{port, address, mac: string|null, state: "incomplete"|"reachable"|"stale"|
    //                "probe"|"failed", held: frames waiting for it, age_ms: since last
    //                confirmed, null if never}], total, next}
    [[nodiscard]] Outcome show_neighbours(const Page& page);

    // {policies: [{policy, action: "count"|"drop"|"mirror"|"redirect", direction: "in"|"out",
    // priority, ports: ["..."], capability: name|null, depth: bytes, target: mirror port or
    // capability|null, rules: count, matched: frames, acted: matched frames for which this
    // policy decided, lost: copies}], state: "none"|"ready"|"compiling" (the listed ones run
    // meanwhile)|"failed" (the listed ones stay), failure: ["..."]: lines, rules, rules_max,
    // databases, database_bytes, database_max_bytes, scratch_bytes: of each worker, compile_ms:
    // number|null, scanned_bytes: payload bytes searched, rules_reported: matches that Hyperscan
    // reported, relevant or not, mirrored: copies made by all policies, scans_failed: frames
    // dropped because Hyperscan failed}
    //
    // Highest priority first. A reload keeps the counters of unchanged policies and expressions.
    [[nodiscard]] Outcome show_policies();

    // {rules: [{rule: expression, where: FILE:LINE, hits: frames}], policy, total, next}
    [[nodiscard]] Outcome show_policy(const std::string& name, const Page& page);

    // {matches: [{direction, policy, action, priority, ports, capability, rule, where}], bytes,
    // decides: [{port, in, out: policy|null}]}
    //
    // matches lists the rules that match the payload, on any port and for any capability, by
    // direction and then by falling priority. decides names the policy that decides about such a
    // message received (in) or sent (out) on the port. No counter changes. not_found: no such
    // port.
    [[nodiscard]] Outcome test_policies(const PolicyTrial& trial);

    // {routes: {used, capacity, full: bool (new agents cannot register), times_full, retired:
    // entries that lcores may still read, retired_max, spilled: ids for which the table in front
    // of the hash had no room, rekeying: bool},
    //
    // tables: [{table, planned_bytes: number|null, bytes: number|null (not measured separately),
    // error_percent: of the plan, number|null, used, capacity}],
    //
    // shares: [{port, table, used: by agents of this edge port, room: what they may still take}],
    //
    // pools: [{pool, planned_bytes, bytes, error_percent, size, in_use, available}],
    //
    // rings: [{ring, used, capacity}], summed over all workers,
    //
    // process: {resident_bytes, eal_planned_bytes, eal_bytes: allocated from EAL's memory,
    // eal_total_bytes, hugepages: bool, heap_planned_bytes: with all agents registered,
    // heap_allocated_bytes, heap_resident_bytes: as jemalloc reports, capability_share_bytes:
    // always 0, kept for older clients}}
    //
    // The plan of table "records" assumes the names and capabilities of routing::AgentShape for
    // the agents and routes that exist. Its bytes are all that the control plane has allocated
    // since the start, and null while that is too little to measure. Table "providers" is the
    // index from which lcores choose. Small sets take more bytes for each provider than planned.
    [[nodiscard]] Outcome show_memory();

    // {table: bool, stripes, workers: [{worker, lcore, cache: "on"|"off" (it makes lookups
    // slower now)|"none", cache_bytes, ...}], all: {...}: the sum, outcomes: [{outcome: "hit
    // positive"|"hit negative"|"found"|"unknown", count, share_percent: number|null}], batches:
    // [{ids: "1", "2-3", "4-7", ..., calls, share_percent}]: sizes that occurred}
    //
    // ... stands for hit_percent: number|null, ids_per_batch: number|null, p50_ns, p90_ns,
    // p99_ns, p999_ns: lookup time without hashing and prefetching, number|null, and every
    // counter of routing::LookupCounters.
    [[nodiscard]] Outcome show_lookup();

    // {in_flight, in_flight_max, requests_per_second, timeout_ms, and every counter of
    // routing::DiscoveryCounts}: questions to other routers about unknown agents.
    [[nodiscard]] Outcome show_discovery();

    // {agents: [{agent, kind: "local"|"remote", used_ms: ago, changed_ms: ago, of the route,
    // frames_estimated: since the agent was attached}], most used first, sampled_one_in,
    // samples, outdated: samples of routes that were replaced meanwhile, ages: [{from_ms,
    // samples}]: age of routes when used, from from_ms up to twice that, warmed: agents put into
    // caches, still_to_warm, and the keys of top()}
    [[nodiscard]] Outcome show_top(unsigned count);

    // {senders, receivers: [{agent, name: string|null, port: string|null (not attached here),
    // frames_per_second: in the last 5 to 10 s, from samples}]}, most frames first
    [[nodiscard]] Outcome top(unsigned count);

    // {interval_ms, ports: [{port, received_per_second, transmitted_per_second,
    // dropped_per_second, rx_bits_per_second, tx_bits_per_second}], drops: [{port, reason,
    // dropped_per_second}]}
    [[nodiscard]] Outcome show_rates(unsigned seconds);

    // [{time, level, message}], oldest first
    [[nodiscard]] Outcome show_log(unsigned count);

    // {text: all metrics as OpenMetrics}
    [[nodiscard]] Outcome show_metrics();

    // {status: "ok"|"warning"|"critical", summary, findings: [{status, text}], the worst first,
    // values: {agents, received_per_second, transmitted_per_second, dropped_per_second}}
    [[nodiscard]] Outcome check();

    // {outcome: "cleared"}. The frame counters of show_ports(), show_drops(), show_lcores() and
    // show_stages() begin at 0 again.
    [[nodiscard]] Outcome clear_counters();

    // For HTTP: the values of all metrics, and why the router is not live or not ready. Their keys
    // are no contract.
    [[nodiscard]] Outcome snapshot();
    [[nodiscard]] Outcome liveness();
    [[nodiscard]] Outcome readiness();

    // Reads counters for rates, and to notice workers that hang. Call it every turn.
    void sample_counters(std::uint64_t now_ms);

    // {state: "never"|"running"|"done"|"given_up", reason: "operator"|"spilled"|null, took_ms:
    // number|null, rekeyed: how often in total, spilled: ids for which the table has no room,
    // spilled_max: above this the router changes the key by itself}
    [[nodiscard]] Outcome show_rekey();
    // {outcome: "started"}; conflict: a change is already running, or there is no memory for it.
    [[nodiscard]] Outcome rekey();

    // {router, outcome: "withdrawn"|"restored"|"unchanged"}
    [[nodiscard]] Outcome withdraw_router(const std::string& router, bool withdrawn);

    // {path, text: the running configuration as ini, with every key}
    [[nodiscard]] Outcome show_config();

    // {name: of this router, version, dpdk, wire_version, pid, state: "running"|"draining",
    // uptime_ms, routing_table_version}
    [[nodiscard]] Outcome show_version();

    // {agent, answer: "local"|"remote"|"unknown", forwarded: bool, drop: reason|null, error:
    // error code name for the sender|null, steps: [{step, result, detail: one sentence}]}
    //
    // Tells how the router would handle a frame from an edge port to this agent now. The steps
    // are in the order of the decisions and end with the answer: "fib" (local, remote, unknown),
    // "state" (running, draining, stopped), "endpoint" (port, address, udp port) or "router"
    // (name, address), "route" (withdrawn, stale; the answer is then unknown), "adjacency"
    // (resolved, unresolved, none), "egress" (up, down), "mtu" (largest payload).
    //
    // forwarded is also true for a frame that would first wait for a MAC address.
    [[nodiscard]] Outcome lookup(const routing::AgentId& agent);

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
    // (there was too little time; repeat the command)}. Agents that the ini file configures stay.
    [[nodiscard]] Reply remove_agents(const std::string& port);
    // {agent, outcome: the new state}. An agent that registered in band may change it again.
    [[nodiscard]] Reply set_state(const routing::AgentId& agent, routing::AgentState state);

    // {tenants: [{tenant, agents, agents_max: number|null, refused: registrations with a valid
    // token, ports, ids, capabilities}], secrets: [{tenant, secret: its place in the file, id: as
    // tokens name it, tokens}]}. refused and tokens count since the rules of identity last changed.
    [[nodiscard]] Outcome show_tenants();
    // {agent, key_id: the id follows from a key, released, conflict: the last one, string|null,
    // conflict_ago_ms: number|null, holders: [{router, router_down, key: fingerprint|null, tenant,
    // port, endpoint: string|null (at another router)}]}
    [[nodiscard]] Outcome show_owner(const routing::AgentId& agent);
    // {agent, for_ms, outcome: "released"}
    [[nodiscard]] Outcome release_id(const routing::AgentId& agent);

    // {agent, router, seconds: number|null (for ever), outcome: "added"|"changed"|"unchanged"}
    // `seconds` 0: for ever.
    [[nodiscard]] Outcome add_route(const routing::AgentId& agent,
                                    const std::string& router,
                                    unsigned seconds);
    // {agent, outcome: "removed"}; conflict: the ini file configures the route.
    [[nodiscard]] Outcome remove_route(const routing::AgentId& agent);

    // {path, changes: ["..."], result: "applied"|"compiling": not applied yet, as `detail` says}
    //
    // Answers when the policies are compiled and everything is applied, or within `wait_ms`. After
    // an error nothing has changed; `details` has the reasons. refused: also if a later reload
    // has replaced this one.
    [[nodiscard]] Reply reload(std::uint64_t wait_ms);

    // The same, if nobody waits for the answer. The log has it.
    void reload() { reload_.begin(router_.config.path); }

    // {pid}: the process that ends, so that a new one can take over.
    [[nodiscard]] Outcome hand_over();

    // {path, generation: of this router's claims, file_bytes, written: changes, commits, errors,
    // queued: changes not yet on disk, commit_us_max: the longest since the last call, loaded:
    // agents at the start, skipped, pending: changes for which the queue has no room, awaited:
    // agents whose acknowledgement waits, answers_held, answers_given_up}
    //
    // refused: there is no store.
    [[nodiscard]] Outcome show_store();

    // The commands about the cluster; null: this router is in none.
    [[nodiscard]] ClusterCommands* cluster();

    // False: the log has many lines about changes already.
    [[nodiscard]] bool has_line_for_change() { return change_rate_.takes(router_.now_ms()); }

    // The log that `events` reads.
    [[nodiscard]] EventLog& events() { return router_.events; }

    // For `trace` and `capture`.
    [[nodiscard]] Tracing& tracing() { return router_.tracing; }

    // Records new events of the cluster in the event log. Call it every turn.
    void follow_cluster();

  private:
    struct BusySample {
        std::uint64_t busy = 0;
        std::uint64_t total = 0;
    };

    [[nodiscard]] Json port_row(std::size_t index, const CounterBase& base) const;
    [[nodiscard]] RateSample port_totals() const;
    [[nodiscard]] FastPathTotals fast_path_totals(std::size_t port, const CounterBase& base) const;
    [[nodiscard]] Json worker_row(std::size_t index);
    [[nodiscard]] Json control_row() const;
    [[nodiscard]] Json agent_row(const routing::AgentRecord& record) const;
    [[nodiscard]] std::string mac_of(const routing::Endpoint& endpoint) const;
    // The reason why the stored record of the agent cannot change now; nullopt: it can.
    [[nodiscard]] std::optional<OperationError> not_storable(const routing::AgentId& agent) const;
    // Returns the answer after the store has written the agent's current state.
    [[nodiscard]] Reply answer_when_stored(const routing::AgentId& agent, Json answer);
    [[nodiscard]] std::string_view policies_state() const;
    [[nodiscard]] Reload::Steps reload_steps();
    // Applies the configuration and the policies, or changes nothing.
    [[nodiscard]] Outcome replace_config(const Config& next, const BuiltPolicies& policies);
    [[nodiscard]] tl::expected<void, std::string> apply(const Config& next);

    // Publishes changes before the operator gets the answer, so that the lcores already apply
    // them.
    void publish() { control_loop_.publish(router_.now_ms()); }

    Router& router_;
    ControlLoop& control_loop_;
    std::optional<LogLevel> log_level_;
    std::optional<LiveCluster> cluster_;
    ChangeRate change_rate_;
    Reload reload_{router_.builder, reload_steps()};
    std::vector<BusySample> last_busy_;  // by worker
    std::vector<StallWatch> stalls_;     // by worker
    std::uint64_t stalls_observed_ms_ = 0;
    CounterBase cleared_{router_.ports.size()};
    Rates rates_;
};

}  // namespace posthaste::controlplane
