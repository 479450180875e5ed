// SPDX-License-Identifier: BSD-3-Clause
// Names of capabilities, and their ids on the wire. Pure functions; any thread.
//
// A name has 1 to 100 bytes: words of [a-z0-9], joined by single - _ . or /, and optionally
// ":version", which has the same form without "/". Each name can be written in one way only. So its
// id, the UUIDv5 (RFC 4122, 4.3) of its bytes in kNamespace, is the same everywhere.
//
// Capabilities and agents share one lookup table. A capability's key there is its id with the
// variant bits set to 111, which RFC 4122 reserves. No agent may have such an id, so no agent can
// take the place of a capability by choosing its own id.
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>

#include "routing/base/agent_id.h"
#include "routing/capability/sha1.h"

namespace posthaste::routing {

inline constexpr std::size_t kCapabilityNameMax = 100;  // bytes

[[nodiscard]] bool is_capability_name(std::string_view name) noexcept;

// UUIDv5 of the name in Posthaste's namespace. Does not check the name. The first call of a
// thread allocates, so lcores pass their own Sha1.
[[nodiscard]] AgentId capability_id(std::string_view name) noexcept;
[[nodiscard]] AgentId capability_id(std::string_view name, Sha1& sha1) noexcept;

// Whether this can be the id of a capability: UUID version 5, variant 10.
[[nodiscard]] inline bool is_capability_id(const AgentId& id) noexcept {
    return (id.bytes[6] & 0xf0U) == 0x50 && (id.bytes[8] & 0xc0U) == 0x80;
}

// Whether this is the key of a capability. Such an id belongs to no agent.
[[nodiscard]] inline bool is_capability_key(const AgentId& id) noexcept {
    return (id.bytes[8] & 0xe0U) == 0xe0;
}

// The id under which the tables have the subscribers of a capability, apart from its providers. Its
// UUID version is 6, so no frame can address it, and no choice of a provider finds a subscriber.
[[nodiscard]] inline AgentId topic_id(AgentId id) noexcept {
    id.bytes[6] ^= 0x30U;
    id.bytes[15] ^= 1U;  // for tables that take the last bytes as a hash
    return id;
}

// The key in the Fib of a capability's id or topic_id(). One to one: the variant bit that 111
// overwrites moves to the version field, which is below 8.
[[nodiscard]] inline AgentId capability_key(const AgentId& id) noexcept {
    AgentId key = id;
    key.bytes[6] = static_cast<std::uint8_t>(key.bytes[6] | (id.bytes[8] & 0x20U) << 2);
    key.bytes[8] |= 0xe0U;
    return key;
}

}  // namespace posthaste::routing
