// SPDX-License-Identifier: BSD-3-Clause
// What a registration has shown of its agent. Plain values.
#pragma once

#include <array>
#include <cstdint>

#include "routing/base/agent_id.h"

namespace posthaste::routing {

// Of an agent's public key.
struct Fingerprint {
    std::array<std::uint8_t, 16> bytes{};

    [[nodiscard]] bool is_none() const noexcept { return *this == Fingerprint{}; }

    friend auto operator<=>(const Fingerprint&, const Fingerprint&) = default;
};

// The id that follows from a key. Its first two bytes tell it from other UUIDs of version 8.
[[nodiscard]] inline AgentId key_id(const Fingerprint& key) noexcept {
    AgentId id{key.bytes};
    id.bytes[0] = 0x50;
    id.bytes[1] = 0x48;
    id.bytes[6] = static_cast<std::uint8_t>(0x80 | (id.bytes[6] & 0x0f));
    id.bytes[8] = static_cast<std::uint8_t>(0x80 | (id.bytes[8] & 0x3f));
    return id;
}

[[nodiscard]] inline bool is_key_id(const AgentId& id) noexcept {
    return key_id({id.bytes}) == id;
}

struct SessionKey {
    static constexpr std::uint32_t kNone = 0;  // the agent has no key
    static constexpr std::uint32_t kLost =
        1;  // in a restart, or by new rules: it must register again
    static constexpr std::uint32_t kFirstRules = 2;

    std::array<std::uint8_t, 16> bytes{};
    std::uint64_t last_message = 0;  // id of the last register or heartbeat
    // The version of the identity rules that admitted the agent, or one of the two constants.
    std::uint32_t rules_version = kNone;
    bool is_secret = false;      // it is from a key exchange, so it may tag messages
    std::uint16_t udp_port = 0;  // that the register came from; 0: heartbeats may come from any

    friend bool operator==(const SessionKey&, const SessionKey&) = default;
};

struct Credentials {
    Fingerprint owner{};
    std::uint64_t tenant = 0;  // hash of its name; 0: none
    SessionKey session{};
    std::uint64_t secret = 0;  // its id, as tokens name it; 0: none
    // The conversation id of the register. Clients draw one for each process. 0: not known.
    std::uint64_t process = 0;

    // Another session key or secret is no change of the registration.
    [[nodiscard]] bool has_owner_of(const Credentials& other) const noexcept {
        return owner == other.owner && tenant == other.tenant;
    }
};

}  // namespace posthaste::routing
