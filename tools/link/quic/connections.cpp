// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/quic/connections.h"

#include <array>
#include <bit>

namespace posthaste::link {

Connections::Connections(const ConnectionContext& context) : context_(context) {
    context_.agent.on.datagram = [this](const ph_datagram& datagram) { take_datagram(datagram); };
    context_.agent.on.refusal = [this](const ph_refusal& refusal) {
        if (const auto found = connections_.find(refusal.conversation);
            found != connections_.end()) {
            found->second->take_refusal(refusal);
        }
    };
}

Connections::~Connections() {
    context_.agent.on.datagram = nullptr;
    context_.agent.on.refusal = nullptr;
}

std::shared_ptr<Connection> Connections::make(const Id& peer, std::uint64_t conversation) {
    return std::make_shared<Connection>(
        context_, peer, conversation, [this, conversation] { connections_.erase(conversation); });
}

std::shared_ptr<Connection> Connections::dial(const Id& peer) {
    std::array<std::uint8_t, sizeof(std::uint64_t)> random{};
    fill_at_random(random);
    const auto conversation = std::bit_cast<std::uint64_t>(random);
    const std::shared_ptr<Connection> connection = make(peer, conversation);
    return connection->dial() ? connections_[conversation] = connection : nullptr;
}

std::vector<std::shared_ptr<Connection>> Connections::all() const {
    std::vector<std::shared_ptr<Connection>> open;
    for (const auto& [conversation, connection] : connections_) {
        if (!connection->ending()) {
            open.push_back(connection);
        }
    }
    return open;
}

void Connections::close_all(bool streams_have_ended) {
    closed_ = true;
    for (const std::shared_ptr<Connection>& connection : all()) {
        connection->close(
            {streams_have_ended ? Code::done : Code::stopped, "posthaste-link is exiting"});
    }
}

void Connections::take_datagram(const ph_datagram& datagram) {
    constexpr std::uint8_t kLongHeader = 0x80;
    const Id from = id_of(datagram.peer);
    Bytes packet(datagram.data, datagram.bytes);
    const bool provides = streams_max_ != 0;
    // A caller whose packets passed as answers would get round the access rules.
    if (packet.empty() || datagram.answers == provides) {
        return;
    }
    std::optional<Packet> joined;
    if (is_piece(packet)) {
        joined = reassembly_.take(from, packet);
        if (!joined) {
            return;
        }
        packet = *joined;
    }
    if (const auto found = connections_.find(datagram.conversation); found != connections_.end()) {
        if (found->second->peer() == from) {
            found->second->take_packet(packet, joined.has_value());
        }
    } else if (provides && !closed_ && (packet[0] & kLongHeader) != 0) {
        accept(from, datagram.conversation, packet, joined.has_value());
    } else if (provides && !closed_) {
        send_stateless_reset(from, datagram.conversation, packet);
    }
}

void Connections::accept(const Id& from,
                         std::uint64_t conversation,
                         Bytes packet,
                         bool came_in_pieces) {
    ngtcp2_pkt_hd first;
    if (ngtcp2_accept(&first, packet.data(), packet.size()) != 0 ||
        first.version != NGTCP2_PROTO_VER_V1) {
        return;
    }
    if (unproven_.size() == kUnprovenMax) {
        const auto oldest = connections_.find(unproven_.front());
        if (oldest != connections_.end() && !oldest->second->is_ready()) {
            connections_.erase(oldest);
        }
        unproven_.pop_front();
    }
    const std::shared_ptr<Connection> connection = make(from, conversation);
    if (connection->accept(first, streams_max_)) {
        connections_[conversation] = connection;
        unproven_.push_back(conversation);
        connection->take_packet(packet, came_in_pieces);
    }
}

// Tells a caller that this process does not know its connection. The answer is shorter than the
// packet, so two providers cannot answer each other for ever (RFC 9000, 10.3.3).
void Connections::send_stateless_reset(const Id& to, std::uint64_t conversation, Bytes packet) {
    std::array<std::uint8_t, NGTCP2_MIN_STATELESS_RESET_RANDLEN> random{};
    std::array<std::uint8_t, NGTCP2_STATELESS_RESET_TOKENLEN> token{};
    std::array<std::uint8_t, random.size() + token.size()> reset{};
    if (packet.size() <= reset.size()) {
        return;
    }
    ngtcp2_cid id;
    ngtcp2_cid_init(&id, packet.data() + 1, kConnectionIdBytes);
    fill_at_random(random);
    if (context_.credentials.write_reset_token(conversation, id, token.data()) &&
        ngtcp2_pkt_write_stateless_reset(
            reset.data(), reset.size(), token.data(), random.data(), random.size()) > 0) {
        context_.agent.send_datagram(
            {for_library(to), conversation, true, reset.data(), reset.size()}, Clock::now());
    }
}

}  // namespace posthaste::link
