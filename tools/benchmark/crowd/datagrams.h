// SPDX-License-Identifier: BSD-3-Clause
// Writes the datagrams of agents, as the C client does (routing/identity-protocol.md).
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>

#include "routing/identity/tag_hash.h"
#include "tools/benchmark/crowd/agent.h"
#include "tools/benchmark/crowd/roster.h"

namespace posthaste::tools::crowd {

inline constexpr std::size_t kDatagramBytesMax = 576;
using Room = std::span<std::uint8_t>;  // of that size

// Where the agents' datagrams go.
class Network {
  public:
    virtual ~Network() = default;

    // For the next datagram. Empty: it would be lost, and need not be written.
    [[nodiscard]] virtual Room room() = 0;
    // Sends the first bytes of that room.
    virtual void send(std::uint32_t agent, std::size_t bytes) = 0;
};

[[nodiscard]] std::optional<routing::ByteView> find_tlv(routing::ByteView tlvs, routing::Tlv type);

// The functions that write return the datagram's length.
class Datagrams {
  public:
    explicit Datagrams(Roster& roster);

    // False: the payload is malformed, and nothing has changed.
    [[nodiscard]] bool take_cookie(Agent& agent, Proof& proof, routing::ByteView payload);

    [[nodiscard]] std::size_t heartbeat(const Agent& agent, Room room);
    // A register or deregister. It signs only once for each message id.
    [[nodiscard]] std::size_t request(std::uint32_t index, Agent& agent, Proof& proof, Room room);
    // A message without payload.
    [[nodiscard]] std::size_t message(const Agent& sender,
                                      const routing::AgentId& destination,
                                      routing::Addressing addressing,
                                      std::uint64_t number,
                                      Room room);

  private:
    void write_registration(std::uint32_t index, const Agent& agent, routing::TlvWriter& tlvs);
    void prove(std::uint32_t index, const Agent& agent, Proof& proof, routing::ByteView written);
    void tag(const Agent& agent, Room datagram);

    Roster& roster_;
    SharedExchange exchange_;
    routing::TagHash tag_hash_;
    std::optional<routing::Hmac> secret_;
    routing::Bytes32 secret_id_{};
};

}  // namespace posthaste::tools::crowd
