// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/cluster/cluster_health.h"

#include <string>

namespace posthaste::controlplane {

namespace {

constexpr FindingKind kNoFabricRoute{
    "no_fabric_route",
    Severity::critical,
    Fails::cluster_check,
    "A member's fabric address is outside all fabric port "
    "subnets, and there is no gateway or route to it.",
    "Compare the addresses in `show routers`, and set `gateway` or `routes` on a fabric port."};
constexpr FindingKind kMemberFailed{
    "member_failed",
    Severity::warning,
    Fails::cluster_check,
    "A cluster member is not responding on the management network.",
    "Find the member with `show peers`. Start it, repair its management link, or remove it with "
    "`cluster force-leave NAME`."};
constexpr FindingKind kRouterAlone{
    "router_alone",
    Severity::warning,
    Fails::cluster_check,
    "The router has seeds configured but no live peer, or has left the cluster.",
    "See `show log`, and check the management network and the [firewall](../network.md#firewall). "
    "All routers need the same keyring, cluster `name` and `label`. To rejoin after `cluster "
    "leave`, restart the router."};
// `cluster check` has the result "unanswered" for it.
constexpr FindingKind kNoRouteSession{
    "no_route_session",
    Severity::warning,
    Fails::check_only,
    "A live peer has had no route exchange session with this router for 3 s.",
    "Allow the TCP port of `[cluster] route_port` through the [firewall](../network.md#firewall) "
    "between both routers. A router behind NAT needs `announce`."};
constexpr FindingKind kClaimsRefused{
    "claims_refused",
    Severity::warning,
    Fails::cluster_check,
    "Claims of a live router are missing, because the table of claims has no room for them.",
    "Check `show memory`, and [enlarge the table](../operating.md#enlarge-the-tables)."};
constexpr FindingKind kCapabilitiesLeftOut{
    "capabilities_left_out",
    Severity::warning,
    Fails::cluster_check,
    "Capabilities of remote agents exceed providers_max, names_max, patterns_max, "
    "capabilities_max or database_mb.",
    "The alert names the key. Raise it to [enlarge the "
    "table](../operating.md#enlarge-the-tables)."};
constexpr FindingKind kRoutesLeftOut{
    "routes_left_out",
    Severity::warning,
    Fails::cluster_check,
    "Agents of live routers have no route here, because agents_max or routers_max is reached.",
    "The alert names the key. Raise it to [enlarge the "
    "table](../operating.md#enlarge-the-tables)."};
constexpr FindingKind kRoutesBehind{
    "routes_behind",
    Severity::warning,
    Fails::cluster_check,
    "Route changes of a live router have not reached this router's tables for 5 s.",
    "Check the named router and the management network; `show versions` shows the lag. Each agent "
    "that is replaced costs about 200 bytes per peer."};
constexpr FindingKind kNotJoined{
    "not_joined",
    Severity::warning,
    Fails::readiness,
    "The router has not joined a cluster since startup, or is still installing the cluster's "
    "routes, which it awaits for up to 60 s. A seed starts serving on its own after 5 s, unless "
    "another seed rejects it.",
    "Wait while the router installs routes. Otherwise, see `show log`, start a seed, and check the "
    "[firewall](../network.md#firewall). All routers need the same keyring, cluster `name` and "
    "`label`. A router behind NAT needs `announce`."};
constexpr FindingKind kNameConflict{
    "name_conflict",
    Severity::warning,
    Fails::check_only,
    "Two members used the same [cluster] node within the last 70 s.",
    "See `show conflicts`, and give each router a unique host name or `[cluster] node`."};
constexpr FindingKind kKeysUnsaved{
    "keys_unsaved",
    Severity::warning,
    Fails::cluster_check,
    "Changed keys could not be written to the keyring, so a restart would lose them.",
    "Before the next restart, make the keyring's directory writable by the router, or edit the "
    "keyring and reload."};
constexpr FindingKind kNoLiveSeed{
    "no_live_seed",
    Severity::warning,
    Fails::check_only,
    "None of [cluster] seeds has been a live member for 12 s, so the "
    "router could not rejoin after a restart.",
    "Before the router restarts, start a seed, or add a running router to `[cluster] seeds` and "
    "reload. A router that is its own seed does not report this alert."};
constexpr FindingKind kClockSkew{
    "clock_skew",
    Severity::warning,
    Fails::check_only,
    "Another router's claim to an agent is dated more than 60 s ahead of this router's clock. The "
    "agent may be unreachable after it moves.",
    "Compare `date` on both routers, and synchronize the clocks with NTP. Then restart the router "
    "whose clock was wrong; otherwise it corrects only 1 s every 16 s. The alert can clear while "
    "the clocks still differ."};
constexpr FindingKind kClusterKinds[] = {kNoFabricRoute,
                                         kMemberFailed,
                                         kRouterAlone,
                                         kNotJoined,
                                         kNameConflict,
                                         kKeysUnsaved,
                                         kNoLiveSeed,
                                         kClockSkew,
                                         kNoRouteSession,
                                         kClaimsRefused,
                                         kCapabilitiesLeftOut,
                                         kRoutesLeftOut,
                                         kRoutesBehind};

void judge_coverage(const Json& cluster, HealthFindings& found) {
    if (cluster.value("refuses_claims", false)) {
        found.add(kClaimsRefused, std::string(kClaimsRefusedText));
    }
    if (const auto left_out = cluster.find("without_offers"); left_out != cluster.end()) {
        found.add(kCapabilitiesLeftOut,
                  left_out->at("agents").dump() +
                      " agents of other routers are not reachable by their capabilities, because "
                      "they have used their quota of " +
                      left_out->at("key").get<std::string>() + "; raise that key");
    }
    if (cluster.contains("without_patterns")) {
        found.add(kCapabilitiesLeftOut,
                  cluster.at("without_patterns").dump() +
                      " patterns match nothing, because they could not be compiled; raise "
                      "[capabilities] database_mb");
    }
    if (cluster.contains("without_routes")) {
        found.add(kRoutesLeftOut,
                  cluster.at("without_routes").dump() +
                      " agents of other routers are unreachable, because the route table is full; "
                      "raise [agents] agents_max");
    }
    if (cluster.contains("left_out_routers")) {
        found.add(kRoutesLeftOut,
                  "the agents of " + cluster.at("left_out_routers").dump() +
                      " routers are unreachable, because the table of routers is full; raise "
                      "[cluster] routers_max, or use cluster force-leave for failed routers");
    }
    if (cluster.contains("behind")) {
        const Json& behind = cluster.at("behind");
        found.add(
            kRoutesBehind,
            "route changes of router " + behind.at(0).get<std::string>() +
                (behind.size() > 1 ? " (and " + std::to_string(behind.size() - 1) + " more)" : "") +
                " have not arrived for 5 s; check that router and the bandwidth of the "
                "management network, and see show versions");
    } else if (cluster.contains("uninstalled")) {
        found.add(
            kRoutesBehind,
            "routes of other routers have waited for 5 s to be installed; if this lasts, give "
            "the control thread a core of its own");
    }
}

}  // namespace

constexpr std::span<const FindingKind> kClusterFindings = kClusterKinds;

void judge_cluster(const Json& snapshot, HealthFindings& found) {
    if (!snapshot.contains("cluster")) {
        return;
    }
    const Json& cluster = snapshot.at("cluster");
    for (const Json& router : cluster.at("refused_routers")) {
        found.add(kNoFabricRoute,
                  "no message reaches router " + router.at("router").get<std::string>() + ": " +
                      router.at("why").get<std::string>() +
                      "; compare the fabric ports of both routers");
    }
    if (const Json& failed = cluster.at("members").at("failed"); failed != 0) {
        found.add(kMemberFailed,
                  "failed members of the cluster: " + failed.dump() +
                      "; see show peers, and use cluster force-leave for one that will not return");
    }
    if (const std::string text = cluster.value("name_conflict", ""); !text.empty()) {
        found.add(kNameConflict, text);
    }
    if (cluster.at("leaving") == true) {
        if (snapshot.at("router").at("draining") == false) {
            found.add(kRouterAlone, "this router has left the cluster; restart it to join again");
        }
    } else if (cluster.at("alone") == true && cluster.at("members").at("left") != 0 &&
               cluster.at("members").at("failed") == 0) {
        found.add(kRouterAlone, "this router is alone, because all others have left the cluster");
    } else if (cluster.at("alone") == true) {
        found.add(kRouterAlone,
                  "this router is alone, but has seeds; check the management network and the "
                  "keyring, and see show log");
    } else if (cluster.value("no_live_seed", false)) {
        found.add(kNoLiveSeed,
                  "no seed is a live member, so this router could not rejoin the cluster after a "
                  "restart; add a running router to [cluster] seeds, and reload");
    }
    for (const Json& claim : cluster.value("future_claims", Json::array())) {
        found.add(
            kClockSkew,
            "a claim of router " + claim.at("router").get<std::string>() + " is dated " +
                claim.at("ahead_s").dump() +
                " s ahead of this router's clock, so agents that move may be unreachable; "
                "synchronize both clocks with NTP, and restart the router whose clock was wrong");
    }
    if (const std::string why = cluster.value("not_joined", ""); !why.empty()) {
        found.add(kNotJoined, "this router has not joined its cluster: " + why);
    }
    if (const std::string why = cluster.value("keys_unsaved", ""); !why.empty()) {
        found.add(kKeysUnsaved, why + "; make its directory writable, or edit the file and reload");
    }
    judge_coverage(cluster, found);
    for (const Json& router : cluster.at("without_session")) {
        found.add(kNoRouteSession,
                  "there is no route connection with router " + router.get<std::string>() +
                      ", so its new agents may be unknown here; open the TCP port of [cluster] "
                      "route_port between both");
    }
}

}  // namespace posthaste::controlplane
