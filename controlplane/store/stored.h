// SPDX-License-Identifier: BSD-3-Clause
// The contents of the store's file as plain values, and a change of it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "routing/base/address.h"
#include "routing/base/agent_id.h"
#include "routing/capability/offer.h"
#include "routing/frame/message.h"
#include "routing/identity/credentials.h"

namespace posthaste::controlplane {

// An agent that registered in band. The port is stored by name, because its index may differ
// after the next start.
struct StoredAgent {
    routing::AgentId agent;
    std::string port;
    routing::IpAddress ip;
    routing::Mac mac;
    std::uint16_t udp_port = 0;
    routing::AgentState state = routing::AgentState::running;
    bool multi = false;
    std::uint32_t epoch = 0;
    std::uint32_t moves = 0;  // between routers, counted in the agent's claim
    std::uint64_t since = 0;  // start of the session, as in the claim; 0: not claimed
    std::uint32_t lease_ms = 0;
    std::string name;
    std::vector<routing::Offer> offers{};
    routing::Fingerprint owner{};
    std::uint64_t tenant = 0;
    std::uint64_t secret = 0;  // its id
    // An extended client without a key. One with a key registers again after a restart.
    bool keyless_extended = false;
    bool is_stranger = false;  // as in routing::Registration

    friend bool operator==(const StoredAgent&, const StoredAgent&) = default;
};

// A text that a module keeps for the next run. peers/secret_history.h and cluster/peer_history.h
// have the formats.
struct StoredNote {
    enum Kind : std::uint8_t { secret_history, peer_history };

    static constexpr std::array<std::string_view, 2> kTables{"secret_history", "peer_history"};

    Kind kind = secret_history;
    std::string text;

    friend bool operator==(const StoredNote&, const StoredNote&) = default;
};

using StoredNotes = std::array<std::string, StoredNote::kTables.size()>;  // by kind

// Writes the row of an agent, deletes it by its id, or replaces a note.
using StoreChange = std::variant<StoredAgent, routing::AgentId, StoredNote>;

// Encodes offers for one column. Each has its kind (1 byte), priority, weight and length of the
// text (2 bytes each, big-endian), and the text.
[[nodiscard]] std::vector<std::uint8_t> pack_offers(std::span<const routing::Offer> offers);
// nullopt: the bytes are not valid.
[[nodiscard]] std::optional<std::vector<routing::Offer>> unpack_offers(
    std::span<const std::uint8_t> bytes);

}  // namespace posthaste::controlplane
