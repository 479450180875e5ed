// SPDX-License-Identifier: BSD-3-Clause
// RefusalCause: why a router refuses a register or a deregister. It is finer than the error code
// that the agent gets. The names are a contract: they do not change.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace posthaste::routing {

enum class RefusalCause : std::uint8_t {
    other,
    no_token,
    unknown_secret,
    removed_secret,
    wrong_token,
    no_key,
    wrong_key,
    wrong_signature,
    reserved_id,
    tenant_port,
    tenant_id,
    tenant_capability,
    tenant_full,
    exclusive_capability,
    regex_forbidden,
    id_in_use,
    not_registered,
    superseded,
    malformed,
    rate_limited,
    overloaded,
    draining,
};

// In the order of the enum.
inline constexpr std::array<std::string_view, 22> kRefusalCauseNames = {
    "other",           "no_token",
    "unknown_secret",  "removed_secret",
    "wrong_token",     "no_key",
    "wrong_key",       "wrong_signature",
    "reserved_id",     "tenant_port",
    "tenant_id",       "tenant_capability",
    "tenant_full",     "exclusive_capability",
    "regex_forbidden", "id_in_use",
    "not_registered",  "superseded",
    "malformed",       "rate_limited",
    "overloaded",      "draining"};

static_assert(kRefusalCauseNames.size() == static_cast<std::size_t>(RefusalCause::draining) + 1);

[[nodiscard]] constexpr std::string_view name_of(RefusalCause cause) noexcept {
    return kRefusalCauseNames[static_cast<std::size_t>(cause)];
}

}  // namespace posthaste::routing
