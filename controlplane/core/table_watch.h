// SPDX-License-Identifier: BSD-3-Clause
// Logs when a table fills up or has room again, with what an operator can do.
#pragma once

#include <array>
#include <cstdint>

#include "controlplane/memory/table_alarm.h"

namespace posthaste::controlplane {

// A table that refuses entries when it is full. Caches are full all the time.
struct TableKind {
    const char* name = "";  // in metrics and findings
    const char* key = "";
    const char* entries = "";    // for the reference
    const char* when_full = "";  // what happens then
};

inline constexpr TableKind kRoutesKind{
    .name = "routes",
    .key = "[agents] agents_max",
    .entries =
        "One per local or remote agent. Routes are evicted first from the router that has the "
        "most; its agents without a route are unreachable from this router.",
    .when_full =
        "routes of other routers wait or are removed for local agents, and new "
        "agents are refused once no such route is left"};
inline constexpr TableKind kProvidersKind{.name = "providers",
                                          .key = "[capabilities] providers_max",
                                          .entries = "One per capability or pattern of each agent.",
                                          .when_full = "agents with capabilities are refused"};
inline constexpr TableKind kNamesKind{.name = "capability names",
                                      .key = "[capabilities] names_max",
                                      .entries = "Distinct capability names offered by agents.",
                                      .when_full = "agents that offer new ones are refused"};
inline constexpr TableKind kPatternsKind{.name = "patterns",
                                         .key = "[capabilities] patterns_max",
                                         .entries = "Distinct patterns offered by agents.",
                                         .when_full = "agents that offer new ones are refused"};
inline constexpr TableKind kNeighboursKind{
    .name = "neighbours",
    .key = "[neighbours] neighbours_max",
    .entries = "Next hops. Other known hosts do not count.",
    .when_full = "additional routers, paths and agents without a MAC address cannot be added"};
inline constexpr TableKind kClaimsKind{
    .name = "claims",
    .key = "[cluster] claims_max",
    .entries =
        "One per agent and per distinct capability list on a router, so an agent with a unique "
        "list uses two. Withdrawn claims count, except those that only use spare entries.",
    .when_full = "new agents are refused, except at routers with few agents"};
inline constexpr TableKind kListsKind{
    .name = "capability lists",
    .key = "follows from [cluster] claims_max",
    .entries = "Distinct capability lists offered by agents.",
    .when_full = "agents with a list that no other agent has are refused"};
inline constexpr std::array kTableKinds{kRoutesKind,
                                        kProvidersKind,
                                        kNamesKind,
                                        kPatternsKind,
                                        kNeighboursKind,
                                        kClaimsKind,
                                        kListsKind};

struct WatchedTable {
    const char* name = "";
    std::uint64_t used = 0;
    std::uint64_t capacity = 0;
    TableKind kind{};
    const char* advice = "";
};

// Call it every cycle.
void watch_table(TableAlarm& alarm, const WatchedTable& table);

}  // namespace posthaste::controlplane
