// SPDX-License-Identifier: BSD-3-Clause
// ClusterCommands: the operator's commands about the cluster. They read from a ClusterSource.
// Control thread only.
//
// controlplane/core/module_interface.h explains the form of the answers. This class also records
// events of the cluster in the EventLog. Limits: kQuestionsMax questions about keys at a time,
// each for kKeysWaitMs. A call visits at most all routers and members.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "controlplane/cluster/cluster_source.h"
#include "controlplane/cluster/member_health.h"
#include "controlplane/command/event_log.h"
#include "controlplane/command/streaming_reply.h"

namespace posthaste::controlplane {

class ClusterCommands {
  public:
    static constexpr std::size_t kQuestionsMax = 8;
    static constexpr std::uint64_t kKeysWaitMs = 25'000;
    static constexpr std::uint64_t kCheckMs = 3'000;

    // Both must outlive the object.
    ClusterCommands(ClusterSource& source, EventLog& log) : source_(source), log_(log) {}

    ClusterCommands(const ClusterCommands&) = delete;
    ClusterCommands& operator=(const ClusterCommands&) = delete;

    // Records an event. The owner of the cluster passes on every event that it takes.
    void note(const gossip::membership::MemberEvent& event);
    void note(const gossip::claims::Event& event);

    // {peers: [{name, status: "alive"|"suspect"|"leaving"|"left"|"failed", self, address,
    //           router: 16 hexadecimal digits|null (a member that is no router), session: of the
    //           route plane, up; fabric: ADDRESS:PORT|null, drift: changes that one of the two
    //           lacks|null, compared_ms: ago|null, round_trip_us: number|null, since_ms: of the
    //           status, incarnation, protocol, tags: {KEY: VALUE},
    //           version: of a router|null}], total, next}, by name.
    [[nodiscard]] Outcome show_peers(const Page& page) const;
    // {node, cluster, health_score: 0 well..7, sealed: bool, keys, leaving: bool, routers,
    // sessions,
    //  members: {alive, suspect, leaving, left, failed},
    //  messages: [{layer: "membership"|"serf"|"routes", message, received, sent}], every kind,
    //  refusals: [{layer: as above, or "routers"|"links"|"seals", refusal, count}] that occurred,
    //  transport: {every other counter of MembershipCounters},
    //  feed: {ClusterRoutesCounts}, sockets: {ClusterCounters}, routes: {every other counter of
    //  PlaneCounters and OwnCounts}}
    [[nodiscard]] Outcome show_gossip() const;
    // {origins: [{name, id, self, eligible: its claims may hold, generation, boot, version, floor,
    //              fingerprint, claims, records,
    //              behind: [{peer, changes}] by which we are ahead of it,
    //              ahead: [{peer, changes}]}], total, next,
    //  peers: [{router, compared_ms: ago, drift_sum, drift_max}], root: of all that is known}
    // behind and ahead as they were when the peer was compared last, up to 64 keyspaces a peer.
    [[nodiscard]] Outcome show_versions(const Page& page) const;
    // {agent, claims: [{router, holds, why: one sentence, state, sticky, multi, epoch, mobility,
    // attached_ms: ago, generation, version, stale, provisional, eligible, load_per_mille,
    // queue_depth, capabilities: [KIND? NAME@PRIORITY*WEIGHT]}], frozen_ms: time left|null}
    // Valid claims come first. not_found: no router claims the agent.
    [[nodiscard]] Outcome show_claims(const routing::AgentId& agent) const;
    // {frozen: [{agent, for_ms: time left, times: in a row}], among the 8192 agents that moved
    // here last, conflicts: [{agent, router: of the other claim, ago_ms, concurrent: still so}],
    // names: [{name, event, detail: string|null, ago_ms}], inconsistencies: [{router, event,
    // detail: string|null, ago_ms}], the last 32 of each, totals: {EVENT: times}}
    [[nodiscard]] Outcome show_conflicts() const;
    // {routers: [{router, id, self, status, connected: bool|null (this router), address:
    // string|null, agents: claims, round_trip_us: number|null}], this router first, then by
    // name, links: [{from, to, up}]: links of this router only, members: count of members that
    // are not routers, text: a drawing}
    [[nodiscard]] Outcome show_topology() const;

    // {seeds: ["ADDRESS:PORT"], outcome: "joining"}. Events report the result.
    [[nodiscard]] Outcome join(const std::vector<gossip::membership::SocketAddress>& seeds);
    // {outcome: "leaving"}; conflict: it is already leaving. Only a restart joins again.
    [[nodiscard]] Outcome leave();
    // {member, outcome: "left"}; not_found or refused.
    [[nodiscard]] Outcome force_leave(const std::string& member, bool prune);
    // {action, result: "done"|"partial", members, answers, errors, keys: [{key, members,
    // primary: members that encrypt with it}], failures: [{member, why}]}
    [[nodiscard]] Reply keys(gossip::membership::KeyAction action, const std::string& key);
    // {result: "equal"|"different"|"incomplete"|"unanswered", problems: [one sentence], took_ms,
    // routers: how many are alive, peers: [{router, answer: "equal"|"different"|"none", health:
    // "ok"|"warning"|"critical"|null (it does not tell), drift_sum, drift_max}], findings:
    // [{router, status, code, fails: this check, text}], differences: [{peer, router, kind:
    // "behind"|"ahead"|"content", changes}], inconsistencies: [{peer, router}]}
    // Compares with every living router, and repeats this for `limit_ms` until the result is
    // equal. Claims that change all the time are never quite equal. content: equal
    // versions with different claims, which means damage. inconsistencies lists all damage that
    // this check has seen, also if it was repaired meanwhile. incomplete: a member has failed, this
    // router is alone though it has seeds, fewer than `expected` routers are alive, or a finding
    // fails the check. If a list has reached ClusterCheck::kRowsMax, truncated: [its name] is
    // added. advice: [{router, code, text}] makes the result incomplete only if `is_strict`.
    [[nodiscard]] Reply check(unsigned expected = 0,
                              std::uint64_t limit_ms = kCheckMs,
                              bool is_strict = false);

    // Gives check() the findings of all routers. `health` must outlive each check.
    void judge_with(MemberHealth& health) noexcept { health_ = &health; }

    // The configured port of membership.
    [[nodiscard]] std::uint16_t port() const { return source_.port(); }

    // For the reports of memory and limits.
    [[nodiscard]] ClusterSource& source() const noexcept { return source_; }

    [[nodiscard]] std::size_t questions() const noexcept { return questions_.size(); }

  private:
    class KeyQuestion;

    [[nodiscard]] std::string router_text(gossip::claims::RouterId router) const;
    [[nodiscard]] Json peer_row(const gossip::membership::MemberView& member,
                                const std::vector<RouterMember>& routers) const;
    // A peer, and how its copy of a keyspace differs.
    using Lag = std::pair<gossip::claims::RouterId, const gossip::claims::RowDifference*>;
    [[nodiscard]] Json version_row(const gossip::claims::DigestRow& row,
                                   std::span<const Lag> lags) const;
    [[nodiscard]] Json claim_row(const gossip::claims::Winner& claim,
                                 const std::vector<gossip::claims::Winner>& winners) const;
    [[nodiscard]] Json topology_rows() const;

    ClusterSource& source_;
    EventLog& log_;
    MemberHealth* health_ = nullptr;
    // By the number of the question; nullopt: there is no answer yet.
    std::map<std::uint32_t, std::optional<gossip::membership::KeyAnswers>> questions_;
};

}  // namespace posthaste::controlplane
