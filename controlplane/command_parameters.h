// SPDX-License-Identifier: BSD-3-Clause
// The parameters of the commands. Only controlplane/command_table.cpp includes this file.
#pragma once

#include <array>

#include "controlplane/command/command_tree.h"

namespace posthaste::controlplane {

inline constexpr Parameter kAgent{"agent", ValueKind::agent, Need::required, "UUID of the agent."};

inline constexpr std::array kAgentOnly{kAgent};

inline constexpr std::array kAgentOrPort{
    Parameter{"agent", ValueKind::agent, Need::optional, "UUID of the agent."},
};

inline constexpr std::array kRemovalOptions{
    Parameter{"port", ValueKind::port, Need::optional, "Remove all agents of this port."},
};

inline constexpr std::array kRouteTarget{
    kAgent,
    Parameter{"router", ValueKind::router, Need::required, "Router that the agent is attached to."},
};

inline constexpr std::array kRouteOptions{
    Parameter{"seconds", ValueKind::number, Need::optional, "Lifetime. Default: no limit."},
};

inline constexpr std::array kRouterOnly{
    Parameter{"router", ValueKind::router, Need::required, "A router of the configuration file."},
};

inline constexpr std::array kPolicyOnly{
    Parameter{"policy", ValueKind::policy, Need::required, "A policy of the configuration file."},
};

inline constexpr std::array kPayloadOnly{
    Parameter{"payload", ValueKind::payload, Need::required, "Payload of a message."},
};

inline constexpr std::array kPolicyTestOptions{
    Parameter{"port", ValueKind::port, Need::optional, "Show only the decision for this port."},
    Parameter{"capability",
              ValueKind::capability,
              Need::optional,
              "Capability that the message is addressed to. Default: an agent."},
};

inline constexpr std::array kTopOptions{
    Parameter{"limit", ValueKind::number, Need::optional, "Number of agents. Default: 20."},
};

inline constexpr std::array kRateOptions{
    Parameter{
        "seconds", ValueKind::number, Need::optional, "Time to average over, 1 to 60. Default: 1."},
};

inline constexpr std::array kLogOptions{
    Parameter{"limit", ValueKind::number, Need::optional, "Number of lines. Default: 100."},
};

inline constexpr std::array kHelpWords{
    Parameter{"words", ValueKind::word, Need::repeated, "First words of a command."},
};

inline constexpr Parameter kLimit{
    "limit", ValueKind::number, Need::optional, "Number of rows, 1 to 1000. Default: 100."};
inline constexpr Parameter kAfter{
    "after", ValueKind::cursor, Need::optional, "Cursor from the previous page (next)."};
inline constexpr Parameter kOfPort{
    "port", ValueKind::port, Need::optional, "Only rows of this port."};

inline constexpr std::array kPageOptions{kLimit, kAfter};
inline constexpr std::array kPortPageOptions{kLimit, kAfter, kOfPort};
inline constexpr std::array kRoutePageOptions{
    kLimit,
    kAfter,
    Parameter{"router", ValueKind::router, Need::optional, "Only routes to this router."},
    Parameter{"port", ValueKind::port, Need::optional, "Only routes through this fabric port."},
};

inline constexpr std::array kCapabilityOnly{
    Parameter{"capability", ValueKind::capability, Need::required, "Name of the capability."},
};

inline constexpr std::array kCapabilityOptions{
    kLimit,
    kAfter,
    Parameter{"all", ValueKind::flag, Need::optional, "Include agents that are not available."},
};

inline constexpr std::array kDropOptions{
    Parameter{"all", ValueKind::flag, Need::optional, "Include reasons with a count of zero."},
};

inline constexpr std::array kAdditionOptions{
    Parameter{"port", ValueKind::port, Need::required, "Port that the agent is attached to."},
    Parameter{"address", ValueKind::endpoint, Need::required, "IP address, and UDP port."},
    Parameter{
        "mac", ValueKind::mac, Need::optional, "MAC address. Default: resolved by ARP or ND."},
    Parameter{"name", ValueKind::name, Need::optional, "Display name of the agent."},
    Parameter{"capability", ValueKind::capability, Need::repeated, "A capability; repeatable."},
};

inline constexpr std::array kSeeds{
    Parameter{"seed",
              ValueKind::endpoint,
              Need::required,
              "Address of a member. Default port: that of this router."},
};

inline constexpr std::array kMemberOnly{
    Parameter{"member", ValueKind::name, Need::required, "Name of a failed member."},
};

inline constexpr std::array kCheckOptions{
    Parameter{"expect",
              ValueKind::number,
              Need::optional,
              "Routers that the cluster has, with this one. Default: not checked."},
};

inline constexpr std::array kForceLeaveOptions{
    Parameter{"prune",
              ValueKind::flag,
              Need::optional,
              "Remove the member from all member lists at once."},
};

inline constexpr std::array kKeyOnly{
    Parameter{"key", ValueKind::key, Need::required, "Key in base64."},
};

inline constexpr std::array kEventOptions{
    Parameter{"count", ValueKind::number, Need::optional, "Events to show. Default: no limit."},
    Parameter{"topic", ValueKind::topic, Need::optional, "Show only events of this topic."},
};

}  // namespace posthaste::controlplane
