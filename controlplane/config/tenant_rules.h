// SPDX-License-Identifier: BSD-3-Clause
// The rules of the [tenant] sections, in the forms of routing/. Pure.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "controlplane/config/config.h"
#include "routing/access/access_rules.h"
#include "routing/pattern/exclusive_names.h"

namespace posthaste::controlplane {

inline constexpr std::string_view kKeyIdBeginning = "5048";

// For the result of id_beginning(). One that is shorter than kKeyIdBeginning covers no key id.
[[nodiscard]] bool covers_key_ids(const std::string& beginning);

[[nodiscard]] bool may_use_port(const TenantConfig& tenant, const std::string& port);

// FILE:LINE
[[nodiscard]] std::string place_of(const Config& config, FileLine line);

[[nodiscard]] std::vector<routing::AccessRule> access_rules_of(const Config& config);

// Of the exclusive tenants whose key `enforce` has this value.
[[nodiscard]] routing::ExclusiveNames exclusive_names_of(std::span<const TenantConfig> tenants,
                                                         bool enforce);

// Why an agent of this tenant (0: none) may not have these offers, as one sentence. Empty: it may.
[[nodiscard]] std::string exclusive_refusal(const routing::ExclusiveNames& names,
                                            std::span<const routing::Offer> offers,
                                            std::uint64_t tenant);

// The capacity of the reply permission table, before it is rounded up.
[[nodiscard]] std::size_t reply_permissions_of(const AgentsConfig& agents) noexcept;

}  // namespace posthaste::controlplane
