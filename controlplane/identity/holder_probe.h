// SPDX-License-Identifier: BSD-3-Clause
// Decides from what a probe has found whether the holder of an id lives. Pure.
//
// A probe sends the holder the error `conflict`, and asks its host by ARP or ND, in up to four
// rounds. An agent with a key answers with a heartbeat. One without a key may not read its socket
// at all, so its host speaks for it: by "port unreachable", or by being there and saying nothing.
#pragma once

#include <cstdint>
#include <optional>

#include "gossip/claims/holder_question.h"

namespace posthaste::controlplane {

using gossip::claims::HolderVerdict;

inline constexpr unsigned kProbeRounds = 4;
inline constexpr std::uint64_t kProbeRoundMs = 150;

struct ProbeFindings {
    unsigned rounds = 0;  // that have ended
    bool has_key = false;
    bool on_link = false;      // otherwise the host cannot be asked
    bool shares_host = false;  // with the agent that wants the id
    bool heard = false;        // a heartbeat or a register since the probe began
    bool port_closed = false;
    bool host_answered = false;
    bool frames_lost = false;  // by this router on the holder's port, so silence proves nothing
};

// nullopt: go on probing.
[[nodiscard]] constexpr std::optional<HolderVerdict> verdict_of(const ProbeFindings& found) {
    if (found.heard) {
        return HolderVerdict::lives;
    }
    // ICMP can be forged, so an agent with a key has time to contradict it.
    if (found.port_closed && (!found.has_key || (found.rounds >= 2 && !found.frames_lost))) {
        return HolderVerdict::yields;
    }
    if (!found.has_key && found.host_answered && found.rounds >= 1) {
        return HolderVerdict::lives;
    }
    if (found.rounds < kProbeRounds) {
        return std::nullopt;
    }
    // An agent that is restarted behind a firewall has the same host, which says nothing.
    const bool may_live =
        found.has_key ? found.host_answered && !found.shares_host : !found.on_link;
    return may_live || found.frames_lost ? HolderVerdict::unsure : HolderVerdict::yields;
}

}  // namespace posthaste::controlplane
