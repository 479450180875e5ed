// SPDX-License-Identifier: BSD-3-Clause
// VacatedSockets: the sockets that agents have just left. Messages for those agents may still be in
// a worker's burst, in a transmit queue or on the wire. Control thread only.
#pragma once

#include <cstddef>
#include <cstdint>

#include "routing/lookup/endpoint.h"
#include "routing/rib/aging_ids.h"

namespace posthaste::routing {

class VacatedSockets {
  public:
    // Clients rely on this: they pass on a message that arrived up to 1 s before their `ack` frame.
    static constexpr std::uint64_t kKeptMs = 2'000;
    static constexpr std::size_t kSocketsMax = 65'536;  // a further one displaces the oldest

    explicit VacatedSockets(const KeyHash::Key& key) : agents_(kSocketsMax, key) {}

    // Sets the time for add(), and forgets the sockets that were left kKeptMs ago.
    void advance(std::uint64_t now_ms) {
        now_ms_ = now_ms;
        agents_.expire(kKeptMs, now_ms);
    }

    void add(const Endpoint& at, const AgentId& agent) {
        agents_.put(key_of(at), had_other(at, agent) ? AgentId{} : agent, now_ms_);
    }

    // Whether an agent other than `agent` has left this IP address and UDP port.
    [[nodiscard]] bool had_other(const Endpoint& at, const AgentId& agent) const {
        const AgentId* const former = agents_.empty() ? nullptr : agents_.find(key_of(at));
        return former != nullptr && *former != agent;
    }

  private:
    // An IPv4 address leaves these bytes zero. IPv6 sockets may share a key, which costs a retry.
    [[nodiscard]] static AgentId key_of(const Endpoint& at) noexcept {
        AgentId key{at.ip.bytes};
        key.bytes[8] ^= static_cast<std::uint8_t>(at.udp_port >> 8U);
        key.bytes[9] ^= static_cast<std::uint8_t>(at.udp_port);
        return key;
    }

    AgingIds<AgentId> agents_;  // the nil id stands for several agents
    std::uint64_t now_ms_ = 0;
};

}  // namespace posthaste::routing
