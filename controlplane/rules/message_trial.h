// SPDX-License-Identifier: BSD-3-Clause
// What the rules of this router would do with one message. It counts nothing.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>

#include "controlplane/access/access_text.h"
#include "controlplane/command/outcome.h"
#include "controlplane/config/config.h"
#include "routing/access/access_rules.h"
#include "routing/policy/policy_set.h"

namespace posthaste::controlplane {

// All ways that the message can take. A tenant has several ports, and a capability several
// providers.
struct MessageWays {
    routing::TenantIndex sender = routing::kNoTenant;
    std::set<std::uint16_t> in_ports{};
    std::map<routing::TenantIndex, std::set<std::uint16_t>> receivers{};  // with their ports
    std::string capability{};  // addressed or named; empty: none
};

// {result: "allowed"|"refused"|"redirected"|"depends" (on the port or the provider), where: the
// FILE:LINE that decides|null, steps: [{step: "access"|"in"|"out", at: tenant or port, verdict:
// "pass"|"count"|"refuse"|"mirror"|"redirect", or the last three after "would ", policy: name|null,
// rule: text|null, where: FILE:LINE|null}]}
//
// Steps that no message reaches are left out. `policies` may be null.
[[nodiscard]] Outcome try_message(const MessageWays& ways,
                                  std::span<const std::uint8_t> payload,
                                  const routing::AccessRules& access,
                                  const routing::PolicySet* policies,
                                  const Config& config);

}  // namespace posthaste::controlplane
