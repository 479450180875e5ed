// SPDX-License-Identifier: BSD-3-Clause
// An agent registers an id that another router claims. Its router then asks that one whether the
// holder of the id still lives.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include <variant>
#include "gossip/claims/identity.h"
#include "routing/base/address.h"
#include "routing/base/agent_id.h"
#include "routing/identity/credentials.h"

namespace posthaste::gossip::claims {

struct HolderQuestion {
    std::uint64_t number = 0;  // chosen by the sender
    routing::AgentId agent;
    // Of the agent that wants the id:
    routing::Fingerprint key{};  // only if its signature was verified
    routing::IpAddress ip{};
    routing::Mac mac{};
    std::uint16_t udp_port = 0;
    bool multi = false;
    bool on_link = false;  // its address belongs to the port where it registers
    // Set: it has only sent a heartbeat, with this conversation id. Routers without the member tag
    // hb refuse such a question.
    std::optional<std::uint64_t> process{};
};

enum class HolderVerdict : std::uint8_t {
    yields,  // it is gone, or is the same agent
    unsure,  // it does not answer, but may live
    lives,
};

struct HolderAnswer {
    std::uint64_t number = 0;
    routing::AgentId agent;
    HolderVerdict verdict = HolderVerdict::unsure;
    // Of the holder, for people; at most 255 bytes. For a question with `process` it has the
    // holder's age instead, in decimal ms; 0 or empty: not known.
    std::string endpoint{};
};

struct HolderMessage {
    RouterId peer{};
    std::variant<HolderQuestion, HolderAnswer> body;
};

}  // namespace posthaste::gossip::claims
