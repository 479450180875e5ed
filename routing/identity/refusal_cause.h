// SPDX-License-Identifier: BSD-3-Clause
// RefusalCause: why a router refuses a register or a deregister. It is finer than the error code
// that the agent gets. The names are a contract: they do not change.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "routing/base/term.h"

namespace posthaste::routing {

enum class RefusalCause : std::uint8_t {
    other,
    no_token,
    untrusted_client,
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
inline constexpr Term kRefusalCauses[] = {
    {"other", "See the error message for the cause."},
    {"no_token", "The port requires a secret, but the agent has none."},
    {"untrusted_client",
     "The port is open only to its own host. The agent comes through a gate from another host, "
     "without a client certificate."},
    {"unknown_secret", "The agent's secret matches no tenant on this router."},
    {"removed_secret",
     "The agent's secret is no longer valid on this router. Its registration is revoked."},
    {"wrong_token", "Token authentication failed: the proof of the secret is invalid."},
    {"no_key", "The agent lacks the key or key file that its port requires."},
    {"wrong_key", "The agent does not have the key that the id belongs to."},
    {"wrong_signature", "Key authentication failed: the signature is invalid."},
    {"reserved_id", "The agent has no secret and requested an id reserved for a tenant."},
    {"tenant_port", "The agent's port is not in [tenant] ports."},
    {"tenant_id", "The agent requested an id that [tenant] ids does not permit."},
    {"tenant_capability", "The agent offers more than [tenant] capabilities allows."},
    {"tenant_full", "The agent's tenant has reached [tenant] agents_max."},
    {"exclusive_capability",
     "The agent offers a name or a pattern that is exclusive to another tenant."},
    {"regex_forbidden", "The agent offers a regular expression on a port without regex_patterns."},
    {"id_in_use", "Another agent holds the id."},
    {"not_registered", "The request refers to a registration that no longer exists."},
    {"superseded", "The request refers to a registration that a newer one has replaced."},
    {"malformed", "The request is not valid, or too large."},
    {"rate_limited", "The router is busy. Clients retry."},
    {"overloaded", "The router is at capacity. Clients retry."},
    {"draining", "The router is shutting down. Clients retry."},
};

inline constexpr std::array kRefusalCauseNames = term_names(kRefusalCauses);

static_assert(kRefusalCauseNames.size() == static_cast<std::size_t>(RefusalCause::draining) + 1);

[[nodiscard]] constexpr std::string_view name_of(RefusalCause cause) noexcept {
    return kRefusalCauseNames[static_cast<std::size_t>(cause)];
}

}  // namespace posthaste::routing
