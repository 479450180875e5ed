// SPDX-License-Identifier: BSD-3-Clause
// Connection: QUIC between two agents. Each packet is a datagram of one conversation.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "tools/daemon/events.h"
#include "tools/link/base/agent.h"
#include "tools/link/quic/ack_delay.h"
#include "tools/link/quic/ending.h"
#include "tools/link/quic/liveness.h"
#include "tools/link/quic/ngtcp2_versions.h"
#include "tools/link/quic/pieces.h"
#include "tools/link/quic/quic_clock.h"
#include "tools/link/quic/session.h"

namespace posthaste::link {

class Connection;

// Who uses connections.
class ConnectionUser {
  public:
    virtual ~ConnectionUser() = default;

    // The peer has proven its id. Nothing passes before this. Close the connection to refuse it.
    virtual void proven(Connection& connection) = 0;
    virtual void stream_opened(Connection& connection, std::shared_ptr<Stream> stream) = 0;
    // Not after close(). So many streams were open.
    virtual void lost(Connection& connection, std::size_t streams) = 0;

    // Also after close(), and before lost().
    virtual void ended(Connection& /*connection*/) {}
};

struct ConnectionContext {
    Agent& agent;
    const Credentials& credentials;
    ConnectionUser& user;
    Id listed_as;  // our own id in the lists of others
    Duration silence_max;
};

class Connection {
  public:
    // `expired` is called a while after the end. Until then, late packets are told of the end.
    Connection(const ConnectionContext& context,
               const Id& peer,
               std::uint64_t conversation,
               Callback expired);

    // One of these two begins. False: there is no memory.
    [[nodiscard]] bool dial();
    [[nodiscard]] bool accept(const ngtcp2_pkt_hd& first, std::size_t streams_max);

    [[nodiscard]] const Id& peer() const { return peer_; }

    // The id by which lists know the peer, once it is proven.
    [[nodiscard]] const std::optional<Id>& listed_as() const { return listed_as_; }

    [[nodiscard]] bool is_ready() const { return listed_as_ && !ending_; }

    [[nodiscard]] const std::optional<Ending>& ending() const { return ending_; }

    [[nodiscard]] const Liveness& liveness() const { return liveness_; }

    [[nodiscard]] std::size_t streams() const { return session_ ? session_->size() : 0; }

    // For so long that a new stream may take the place of one of its streams.
    [[nodiscard]] bool is_silent(Time now) const { return liveness_.silence(now) >= 3s; }

    // Why the peer is given up, if it is given up now.
    [[nodiscard]] Ending ending_by_silence() const;

    // It must not have ended.
    void count_memory_in(std::shared_ptr<Share> share) {
        session_->memory().move_to(std::move(share));
    }

    // It must be ready. Null: the peer allows no more.
    [[nodiscard]] std::shared_ptr<Stream> open_stream() { return session_->open(); }

    void take_packet(Bytes packet, bool came_in_pieces);
    void take_refusal(const ph_refusal& refusal);
    // Ends its streams, and tells the peer the code.
    void close(const Ending& ending);

  private:
    void plan_acknowledgement(bool gave_data, Time now);
    [[nodiscard]] bool is_path_short() const;
    void check_handshake();
    void send();
    [[nodiscard]] bool send_packets(Time now);
    void send_last_packet(Time now);
    void repeat_last_packet(Time now);
    void check_silence();
    void note_heard(Time now);
    [[nodiscard]] Duration round_trip() const;
    void fail(int error);
    void lose(const Ending& ending);
    void end(const Ending& ending, const std::optional<ng::CloseError>& tell);

    ConnectionContext context_;
    Id peer_;
    std::uint64_t conversation_;
    Side side_ = Side::caller;
    std::unique_ptr<Session> session_;  // null after the end
    std::optional<Id> listed_as_;
    std::optional<Ending> ending_;
    Liveness liveness_;
    bool has_told_of_silence_ = false;
    QuicClock clock_{Clock::now()};
    AckDelay ack_delay_;
    Time ack_due_;  // for which `due_` runs
    Time sent_at_;
    Packet last_sent_;
    bool may_be_narrow_ = false;       // so the handshake also leaves in pieces
    std::uint64_t last_received_ = 0;  // its tag
    Task send_;
    Timer due_;
    Timer silence_;
    Timer expiry_;
};

}  // namespace posthaste::link
