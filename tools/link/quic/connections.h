// SPDX-License-Identifier: BSD-3-Clause
// Connections: all connections of the agent, by their conversations.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <vector>

#include "tools/link/quic/connection.h"

namespace posthaste::link {

class Connections {
  public:
    // Connections of strangers, which anyone can begin. A further one displaces the oldest.
    static constexpr std::size_t kUnprovenMax = 1024;

    explicit Connections(const ConnectionContext& context);
    ~Connections();

    // Makes this agent a provider, which does not dial. QUIC allows a caller more streams than
    // these, so that it hears why one is refused.
    void accept_callers(std::size_t streams_max) { streams_max_ = 2 * streams_max + 100; }

    // Null: there is no memory.
    [[nodiscard]] std::shared_ptr<Connection> dial(const Id& peer);
    // Those that have not ended.
    [[nodiscard]] std::vector<std::shared_ptr<Connection>> all() const;
    // Tells each peer whether streams were cut off.
    void close_all(bool streams_have_ended);

  private:
    [[nodiscard]] std::shared_ptr<Connection> make(const Id& peer, std::uint64_t conversation);
    void take_datagram(const ph_datagram& datagram);
    void accept(const Id& from, std::uint64_t conversation, Bytes packet, bool came_in_pieces);
    void send_stateless_reset(const Id& to, std::uint64_t conversation, Bytes packet);

    ConnectionContext context_;
    std::size_t streams_max_ = 0;  // 0: this agent only calls
    bool closed_ = false;
    Reassembly reassembly_;
    std::map<std::uint64_t, std::shared_ptr<Connection>> connections_;
    std::list<std::uint64_t> unproven_;  // the oldest first; some are proven or gone by now
};

}  // namespace posthaste::link
