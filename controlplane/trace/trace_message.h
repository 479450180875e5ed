// SPDX-License-Identifier: BSD-3-Clause
// TraceMessage: a datagram between two routers about a trace. It is one JSON object; unknown keys
// are ignored.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "controlplane/command/protocol.h"
#include "routing/base/agent_id.h"

namespace posthaste::controlplane {

struct TraceMessage {
    enum class Kind : std::uint8_t {
        watch,     // report frames that have the trace flag, for some seconds
        watching,  // the answer
        hop,       // one such frame
        stop,
    };

    Kind kind = Kind::watch;
    std::uint64_t trace = 0;  // chosen by the router of the operator
    // watch: the filter, and frames a second for each worker
    std::optional<routing::AgentId> agent{};
    std::optional<routing::AgentId> capability{};
    std::string capability_name{};  // empty unless the filter has a capability
    std::uint64_t rate = 0;
    // hop: frame_identity() and describe_hop()
    std::string frame{};
    Json hop = nullptr;

    [[nodiscard]] std::string encode() const;
    // Accepts any bytes. nullopt: malformed, or of an unknown kind.
    [[nodiscard]] static std::optional<TraceMessage> decode(std::string_view text);
};

}  // namespace posthaste::controlplane
