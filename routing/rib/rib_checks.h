// SPDX-License-Identifier: BSD-3-Clause
// Validity checks of registrations, and the errors for refused ones. Used by the Rib only. Pure.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "routing/rib/rib.h"

namespace posthaste::routing {

// Checks that do not depend on the Rib's contents.
[[nodiscard]] std::optional<RibError> check_registration(const Registration& registration,
                                                         const RibLimits& limits);

[[nodiscard]] std::optional<RibError> check_offers(std::span<const Offer> offers,
                                                   std::size_t count_max);

// The order in which offers are listed.
[[nodiscard]] bool by_kind_and_text(const Offer& a, const Offer& b) noexcept;

// False for the nil id, the router id, and keys of capabilities.
[[nodiscard]] bool may_be_agent(const AgentId& id) noexcept;

[[nodiscard]] bool is_valid(AgentState state) noexcept;

// Precedence of an origin. A higher one may change what a lower one has set.
[[nodiscard]] int authority(Origin origin) noexcept;
[[nodiscard]] std::string_view words_for(Origin origin) noexcept;  // "is configured", ...

[[nodiscard]] RibError rib_error(ErrorCode code, std::string detail);
[[nodiscard]] RibError share_used_error(const ShareUsed& share);

// For whom the agent takes places in the tables. Shares limit only agents that register.
[[nodiscard]] TableUser user_of(const Registration& registration, TenantSlots& slots);

// Whether the user's tenant may have `count` more places. `held`: the agent has so many of them
// already, for another user.
[[nodiscard]] std::optional<RibError> check_tenant(
    const Rib& rib, Shared table, const TableUser& user, std::uint64_t count, std::uint64_t held);
// The same for all places of an agent, if it changes its tenant.
[[nodiscard]] std::optional<RibError> check_new_tenant(const Rib& rib,
                                                       const AgentRecord& agent,
                                                       const TableUser& before,
                                                       const TableUser& now);
[[nodiscard]] RibError tenant_share_error(const Rib& rib, Shared table, TenantSlot tenant);

[[nodiscard]] RibError unknown_agent_error(const AgentId& agent);
// `why` continues "agent ID ".
[[nodiscard]] RibError id_in_use_error(const AgentId& agent, const std::string& why);

}  // namespace posthaste::routing
