// SPDX-License-Identifier: BSD-3-Clause
// The defaults of the keys that decide who may come in: beyond loopback the file must say so, and a
// tenant is closed until it names others.
#pragma once

#include <algorithm>
#include <string_view>

#include "controlplane/config/config.h"

namespace posthaste::controlplane {

class Findings;

// In accept_from: no rule. Config has an empty list for it.
inline constexpr std::string_view kAnyoneWord = "@anyone";
// A router outside a cluster creates this tenant's secret file if it does not exist.
inline constexpr std::string_view kDefaultTenant = "default";
inline constexpr std::string_view kDefaultSecretFile = "/var/lib/posthaste/default.secret";

// Whether only this host can send to the port. A DPDK port also receives frames for 127.0.0.1.
[[nodiscard]] bool is_on_loopback(const PortConfig& port);

[[nodiscard]] inline bool has_agents_without_tenant(const Config& config) {
    return !config.static_agents.empty() || !config.routes.empty() ||
           std::ranges::any_of(config.ports, [](const PortConfig& port) {
               return port.role == dataplane::Role::edge && port.identity != IdentityMode::token;
           });
}

// Sets identity, source_check, accept_from and exclusive where the file does not, and reports each
// port or cluster that would be open to other hosts without the file saying so.
void apply_access_defaults(Config& config, Findings& findings);

}  // namespace posthaste::controlplane
