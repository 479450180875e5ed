// SPDX-License-Identifier: BSD-3-Clause
// The records of a keyspace, as sent between routers.
//
// A keyspace has claims, by agent; capability sets, by the hash of their text; and an end_of_rib
// record, which says that the router has restored everything from before its restart. Every record
// has the version of its last change. A withdrawn record is kept for a while, with key and version
// only.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "gossip/claims/identity.h"
#include "routing/base/agent_id.h"
#include "routing/frame/message.h"
#include "routing/identity/credentials.h"
#include "routing/lookup/load_table.h"
#include "routing/rib/holder.h"

namespace posthaste::gossip::claims {

enum class RecordKind : std::uint8_t { claim = 0, capability_set = 1, end_of_rib = 2 };

// A router's statement about an agent's session. Other routers never change it.
struct ClaimBody {
    routing::AgentState state = routing::AgentState::running;
    bool sticky = false;         // stays at its router while that is alive
    bool multi = false;          // may be attached to several routers at once
    std::uint32_t epoch = 0;     // session number chosen by the agent; 0: none
    std::uint32_t mobility = 0;  // incremented with every move
    std::uint64_t since = 0;     // hybrid timestamp of the attachment: milliseconds << 16 | counter
    std::uint64_t capabilities = 0;  // hash of a capability set of the same keyspace; 0: none
    // The agent's key. The protocol leaves it out of the keyspace's fingerprint.
    routing::Fingerprint owner{};
    std::uint64_t tenant = 0;      // as in routing::Credentials; left out like the owner
    bool extended = false;         // the agent is an extended client; also left out
    bool reports_outages = false;  // as in routing::Registration; also left out
    bool subscribes = false;       // see routing::mark_subscriptions(); also left out

    friend bool operator==(const ClaimBody&, const ClaimBody&) = default;
};

struct Entry {
    RecordKind kind = RecordKind::claim;
    bool gone = false;  // withdrawn: only key, version and `end` are valid
    routing::AgentId key;
    std::uint64_t version = 0;
    ClaimBody body;        // of claims
    routing::Load load{};  // of claims; has no version and is not in the fingerprint
    std::string set;       // of capability sets: the text, see capability_sets.h
    // Of withdrawn claims: the session's `since` << 2 | how it has ended. 0: not stated. It is sent
    // and stored in place of the tenant.
    std::uint64_t end = 0;
};

// Keys of records that are not claims. No agent can have them
// (routing/capability/capability_name.h).
[[nodiscard]] routing::AgentId set_key(std::uint64_t hash) noexcept;
[[nodiscard]] std::uint64_t hash_in(const routing::AgentId& set_key) noexcept;
[[nodiscard]] routing::AgentId end_key() noexcept;
// Whether the key is valid for this kind. For a capability set, this does not check that the key is
// the hash of the text, which needs the cluster's seed.
[[nodiscard]] bool key_fits(RecordKind kind, const routing::AgentId& key) noexcept;

// Which of two claims of an agent wins: the greater one, compared by state, sticky, epoch,
// mobility, time and router. This is a total order over claims of different routers.
struct Claimant {
    RouterId router{};
    ClaimBody body;
};

[[nodiscard]] routing::ClaimRank rank_of(const Claimant& claimant) noexcept;

[[nodiscard]] inline bool holds_over(const Claimant& one, const Claimant& other) noexcept {
    return rank_of(one) > rank_of(other);
}

// The first criterion in which two claims differ.
enum class Precedence : std::uint8_t { state, sticky, epoch, mobility, since, router, none };

inline constexpr std::array<std::string_view, 7> kPrecedenceNames = {
    "state", "sticky", "epoch", "mobility", "since", "router", "none"};

[[nodiscard]] Precedence decides(const Claimant& one, const Claimant& other) noexcept;

}  // namespace posthaste::gossip::claims
