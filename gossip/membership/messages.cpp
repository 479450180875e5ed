// SPDX-License-Identifier: BSD-3-Clause
// Handles received messages, and packs messages into datagrams.
#include <algorithm>

#include "gossip/membership/address.h"
#include "gossip/membership/membership_state.h"

namespace posthaste::gossip::membership {

namespace {

// Share of the timeout after which a nack is sent, as in Lifeguard's paper. By default members wait
// twice their timeout. A nack after the full timeout would arrive too late, and they would think
// that they are slow themselves.
constexpr std::uint64_t kNackPercent = 80;

// The address that the sender requests for the answer, or the one it sent from.
SocketAddress answer_to(const AddressBytes& address, std::uint16_t port, SocketAddress from) {
    return socket_address_of(address, port).value_or(from);
}

}  // namespace

void MembershipState::on_datagram(const SocketAddress& from,
                                  std::span<const std::uint8_t> bytes,
                                  std::uint64_t now_ms) {
    ++counters_.datagrams_received;
    counters_.bytes_received += bytes.size();
    const Decoded decoded = decode_datagram(bytes, sealing_);
    for (const Refusal why : decoded.refused) {
        refuse(why);
        note_unreadable(from, why);
    }
    for (const Message& message : decoded.messages) {
        take(message, from, now_ms);
    }
}

void MembershipState::take(const Message& message,
                           const SocketAddress& from,
                           std::uint64_t now_ms) {
    ++counters_.received[static_cast<std::size_t>(type_of(message))];
    if (const auto* ping = std::get_if<Ping>(&message)) {
        take_ping(*ping, from);
    } else if (const auto* indirect = std::get_if<IndirectPing>(&message)) {
        take_indirect(*indirect, from, now_ms);
    } else if (const auto* ack = std::get_if<Ack>(&message)) {
        take_ack(*ack, now_ms);
    } else if (const auto* nack = std::get_if<Nack>(&message)) {
        take_nack(*nack);
    } else if (const auto* suspicion = std::get_if<Suspect>(&message)) {
        suspect(*suspicion, now_ms);
        answer_accuser(suspicion->node, from);
    } else if (const auto* life = std::get_if<Alive>(&message)) {
        alive(*life, now_ms);
    } else if (const auto* death = std::get_if<Dead>(&message)) {
        dead(*death, now_ms);
        answer_accuser(death->node, from);
    } else if (const auto* user = std::get_if<User>(&message)) {
        layer_->on_user(user->payload, now_ms);
    }
}

// The accuser may have missed our refutation, so send it directly.
void MembershipState::answer_accuser(std::string_view accused, const SocketAddress& from) {
    if (is_self(accused) && !may_be_gone()) {
        send(from, own_life());
    }
}

void MembershipState::take_ping(const Ping& ping, const SocketAddress& from) {
    if (!ping.node.empty() && !is_self(ping.node)) {
        refuse(Refusal::unexpected_message);
        return;
    }
    const SocketAddress to = answer_to(ping.source_address, ping.source_port, from);
    PacketRoom room = packet_room();
    put(room, encode(Ack{.sequence = ping.sequence, .payload = layer_->ack_payload()}));
    // Gossip about the sender's restart may have missed us. If so, it refutes this directly.
    const MemberSlot slot = table_.find(ping.source_node);
    const Member* const sender = slot == kNoMember ? nullptr : &table_.at(slot);
    if (sender != nullptr && sender->state == NodeState::left && sender->at == to) {
        const Dead departure{
            .incarnation = sender->incarnation, .node = sender->name, .from = sender->name};
        put(room, encode(departure));
    } else if (options_.members_move && knows_anybody() && !ping.source_node.empty() &&
               (sender == nullptr || (!sender->here() && sender->at != to))) {
        // The sender is new or has moved. An outdated suspicion only makes it send its state.
        put(room,
            encode(Suspect{.incarnation = 0, .node = ping.source_node, .from = options_.name}));
    }
    fill_with_broadcasts(room);
    send_packet(to, std::move(room));
}

void MembershipState::take_indirect(const IndirectPing& ping,
                                    const SocketAddress& from,
                                    std::uint64_t now_ms) {
    const auto target = socket_address_of(ping.target, ping.port);
    if (!target) {
        refuse(Refusal::bad_address);
        return;
    }
    if (relays_.size() >= kRelaysMax) {
        refuse(Refusal::queue_full);
        return;
    }
    const std::uint64_t timeout_ms = options_.timing.probe_timeout_ms;
    relays_.push_back({.sequence = ++sequence_,
                       .asked = ping.sequence,
                       .to = answer_to(ping.source_address, ping.source_port, from),
                       .nack = ping.nack,
                       .nack_ms = now_ms + timeout_ms * kNackPercent / 100,
                       .due_ms = now_ms + timeout_ms});
    send(*target, ping_of(sequence_, ping.node));
}

void MembershipState::take_ack(const Ack& ack, std::uint64_t now_ms) {
    if (Probe* const probe = probe_of(ack.sequence); probe != nullptr) {
        probe_answered(*probe, now_ms, probe->stage == ProbeStage::direct);
        return;
    }
    if (const auto rival = rivals_.on_ack(ack.sequence)) {
        if (const MemberSlot slot = table_.find(rival->node); slot != kNoMember) {
            conflict(*rival, slot, now_ms);
        }
        return;
    }
    if (relays_.empty()) {
        return;
    }
    const std::uint32_t first = relays_.front().sequence;  // the sequence number may wrap
    const auto relaying =
        std::ranges::lower_bound(relays_, ack.sequence - first, {}, [first](const Relaying& one) {
            return one.sequence - first;
        });
    if (relaying != relays_.end() && relaying->sequence == ack.sequence && !relaying->answered) {
        relaying->answered = true;
        send(relaying->to, Ack{.sequence = relaying->asked});
    }
}

void MembershipState::take_nack(const Nack& nack) {
    Probe* const probe = probe_of(nack.sequence);
    if (probe != nullptr && probe->stage == ProbeStage::indirect) {
        ++probe->nacks;
    }
}

void MembershipState::end_relays(std::uint64_t now_ms) {
    for (; relays_nacked_ < relays_.size() && relays_[relays_nacked_].nack_ms <= now_ms;
         ++relays_nacked_) {
        const Relaying& relaying = relays_[relays_nacked_];
        if (relaying.nack && !relaying.answered) {
            send(relaying.to, Nack{.sequence = relaying.asked});
        }
    }
    while (!relays_.empty() && relays_.front().due_ms <= now_ms) {
        relays_.pop_front();
        --relays_nacked_;
    }
}

PacketRoom MembershipState::packet_room() const {
    return {.bytes = options_.limits.packet_bytes - kCompoundHeadBytes - wrap_overhead(sealing_),
            .per_part = kCompoundPartBytes,
            .parts_left = kPartsSentMax};
}

void MembershipState::put(PacketRoom& room, std::vector<std::uint8_t> message) const {
    const std::size_t bytes = message.size() + room.per_part;
    room.bytes -= std::min(bytes, room.bytes);
    --room.parts_left;
    room.parts.push_back(std::move(message));
}

unsigned MembershipState::transmit_limit() const {
    return options_.timing.retransmit_multiplier * magnitude_of(known_count());
}

// SWIM's messages come first, but a quarter of the free space is reserved for user messages. A long
// user message may not fit into that. So in every fourth packet user messages come first, if both
// queues have messages.
void MembershipState::fill_with_broadcasts(PacketRoom& room) {
    constexpr std::size_t kUsersPart = 4;
    const bool shared = !swim_queue_.empty() && !user_queue_.empty();
    if (shared && ++packets_shared_ % kUsersPart == 0) {
        user_queue_.fill(room, 0);
    }
    swim_queue_.fill(room, shared ? room.bytes / kUsersPart : 0);
    user_queue_.fill(room, 0);
    swim_queue_.fill(room, 0);
    const unsigned limit = transmit_limit();
    swim_queue_.packet_done(limit);
    user_queue_.packet_done(limit);
}

void MembershipState::send(const SocketAddress& to, const Message& message) {
    PacketRoom room = packet_room();
    put(room, encode(message));
    fill_with_broadcasts(room);
    send_packet(to, std::move(room));
}

void MembershipState::send_packet(const SocketAddress& to, PacketRoom room) {
    for (const auto& part : room.parts) {
        ++counters_.sent[part.front()];
    }
    const std::vector<std::uint8_t> plain =
        room.parts.size() == 1 ? std::move(room.parts.front()) : compound(room.parts);
    std::vector<std::uint8_t> bytes = wrap_datagram(plain, sealing_, nonces_.next());
    ++counters_.datagrams_sent;
    counters_.bytes_sent += bytes.size();
    output_.datagrams.push_back({.to = to, .bytes = std::move(bytes)});
}

}  // namespace posthaste::gossip::membership
