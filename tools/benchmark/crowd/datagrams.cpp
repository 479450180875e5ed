// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/crowd/datagrams.h"

#include <algorithm>
#include <cstddef>
#include <cstring>

#include "routing/base/check.h"
#include "routing/frame/answer_flags.h"
#include "routing/frame/outer_layout.h"

namespace posthaste::tools::crowd {

namespace {

using routing::ByteView;
using routing::kHeaderBytesMin;
using routing::Tlv;
using routing::Type;

constexpr std::size_t kTaggedHeaderBytes = kHeaderBytesMin + 16;
constexpr std::size_t kReasonRoom = 160;  // pads each request, for the text of a refusal
constexpr std::size_t kLoadBytes = 6;
constexpr std::size_t kSecretIdBytes = 8;
constexpr std::uint8_t kNormalPriority = 5;
constexpr std::array<std::uint8_t, 4> kDefaultOffer = {0, 50, 0, 100};  // priority and weight
constexpr Tlv kOutages{55}, kStatsToken{56};                            // a provider asks for these

// Writes the header of a request.
routing::WireHeader& write_header(
    Room room, const Agent& agent, Type type, std::size_t bytes, std::size_t payload_bytes) {
    auto& header = *reinterpret_cast<routing::WireHeader*>(room.data());
    header = {.magic = routing::kMagic,
              .version_length = static_cast<std::uint8_t>(routing::kVersion << 4 | bytes / 16),
              .type = static_cast<std::uint8_t>(type),
              .performative = 0,
              .addressing_strategy = 0,
              .priority = kNormalPriority << 4,
              .hop_limit = routing::kHopLimitDefault,
              .flags = routing::flag::extended,
              .payload_length = static_cast<std::uint16_t>(payload_bytes),
              .lifetime_ms = 0,
              .destination = routing::kRouterId,
              .source = agent.id,
              .conversation = agent.conversation,
              .message = agent.number};
    return header;
}

void put_joined(routing::TlvWriter& tlvs, Tlv type, ByteView first, ByteView second) {
    std::array<std::uint8_t, 64> value;
    CHECK(first.size() + second.size() <= value.size());
    std::ranges::copy(second, std::ranges::copy(first, value.begin()).out);
    tlvs.put(type, ByteView(value).first(first.size() + second.size()));
}

}  // namespace

std::optional<ByteView> find_tlv(ByteView tlvs, Tlv type) {
    for (routing::TlvReader reader(tlvs); reader.next();) {
        if (reader.type() == static_cast<std::uint8_t>(type)) {
            return reader.value();
        }
    }
    return std::nullopt;
}

Datagrams::Datagrams(Roster& roster) : roster_(roster) {
    if (!roster.options().secret.empty()) {
        secret_.emplace(routing::view_of_text(roster.options().secret));
        secret_id_ = secret_->of({routing::view_of_text("posthaste secret id")});
    }
}

bool Datagrams::take_cookie(Agent& agent, Proof& proof, ByteView payload) {
    const auto cookie = find_tlv(payload, Tlv::cookie);
    if (!cookie || cookie->size() != proof.cookie.size()) {
        return false;
    }
    const auto router_key = find_tlv(payload, Tlv::key_share);
    if (!router_key) {
        std::ranges::copy(cookie->last(proof.offered_key.size()), proof.offered_key.begin());
    } else if (const auto secret = exchange_.session_secret(*router_key, agent.id)) {
        std::copy_n(secret->begin(), proof.offered_key.size(), proof.offered_key.begin());
    } else {
        return false;
    }
    std::ranges::copy(*cookie, proof.cookie.begin());
    agent.offered_tags = router_key ? Tags::all : Tags::heartbeats;
    return true;
}

std::size_t Datagrams::heartbeat(const Agent& agent, Room room) {
    const bool has_load = roster_.capabilities() != 0;
    const std::size_t payload = kReasonRoom + (has_load ? routing::kTlvHeadBytes + kLoadBytes : 0);
    const Room datagram = room.first(kTaggedHeaderBytes + payload);
    std::ranges::fill(datagram, 0);
    write_header(room, agent, Type::heartbeat, kTaggedHeaderBytes, payload);
    if (has_load) {
        datagram[kTaggedHeaderBytes] = static_cast<std::uint8_t>(Tlv::load);
        datagram[kTaggedHeaderBytes + 1] = kLoadBytes;
    }
    tag(agent, datagram);
    return datagram.size();
}

std::size_t Datagrams::request(std::uint32_t index, Agent& agent, Proof& proof, Room room) {
    const bool registers = agent.asked == Type::register_agent;
    routing::WireHeader& header = write_header(room, agent, agent.asked, kHeaderBytesMin, 0);
    routing::TlvWriter tlvs(room.first(room.size() - kReasonRoom).subspan(kHeaderBytesMin));
    tlvs.put(Tlv::public_key, roster_.keys().public_key(index));
    if (agent.has_cookie()) {
        tlvs.put(Tlv::cookie, proof.cookie);
    }
    if (registers) {
        write_registration(index, agent, tlvs);
    }
    if (agent.has_cookie()) {
        if (!agent.proven) {
            prove(index, agent, proof, room.first(kHeaderBytesMin + tlvs.size()));
            agent.proven = true;
        }
        if (registers && secret_) {
            put_joined(
                tlvs, Tlv::token, ByteView(secret_id_).first(kSecretIdBytes), proof.token_tag);
        }
        put_joined(tlvs, Tlv::signature, roster_.keys().nonce_point(), proof.signature_end);
    }
    CHECK(tlvs.ok());
    std::ranges::fill(room.subspan(kHeaderBytesMin + tlvs.size(), kReasonRoom), 0);
    header.payload_length = static_cast<std::uint16_t>(tlvs.size() + kReasonRoom);
    return kHeaderBytesMin + tlvs.size() + kReasonRoom;
}

std::size_t Datagrams::message(const Agent& sender,
                               const routing::AgentId& destination,
                               routing::Addressing addressing,
                               std::uint64_t number,
                               Room room) {
    const bool tagged = sender.tags == Tags::all;
    const Room datagram = room.first(tagged ? kTaggedHeaderBytes : kHeaderBytesMin);
    std::ranges::fill(datagram, 0);
    routing::WireHeader& header = write_header(room, sender, Type::message, datagram.size(), 0);
    header.addressing_strategy = static_cast<std::uint8_t>(addressing);
    header.flags = 0;
    header.destination = destination;
    header.conversation = header.message = number;
    if (tagged) {
        tag(sender, datagram);
    }
    return datagram.size();
}

void Datagrams::write_registration(std::uint32_t index,
                                   const Agent& agent,
                                   routing::TlvWriter& tlvs) {
    if (agent.offered_tags == Tags::all) {
        tlvs.put(Tlv::key_share, exchange_.public_key());
    }
    if (agent.state != State::starting) {
        tlvs.put_u32(Tlv::age_ms, 0);  // the value matters only if another process has the key
    }
    tlvs.put(Tlv::agent_name, Roster::name(index));
    if (roster_.capabilities() != 0) {
        tlvs.put(kOutages, ByteView());
        tlvs.put(kStatsToken, ByteView());
    }
    for (unsigned place = 0; place < roster_.capabilities(); ++place) {
        const std::string& name = roster_.capability(index, place).name;
        put_joined(tlvs, Tlv::capability, kDefaultOffer, routing::view_of_text(name));
    }
}

void Datagrams::prove(std::uint32_t index, const Agent& agent, Proof& proof, ByteView written) {
    std::array<std::uint8_t, kDatagramBytesMax> buffer;
    auto* end = std::ranges::copy(routing::view_of_text("posthaste request"), buffer.data()).out;
    *end++ = static_cast<std::uint8_t>(agent.asked);
    end = std::ranges::copy(written.subspan(offsetof(routing::WireHeader, source)), end).out;
    const ByteView covered(buffer.data(), end);
    if (agent.asked == Type::register_agent && secret_) {
        const routing::Bytes32 digest = secret_->of({covered});
        std::copy_n(digest.begin(), proof.token_tag.size(), proof.token_tag.begin());
    }
    proof.signature_end = roster_.keys().sign(index, covered);
}

void Datagrams::tag(const Agent& agent, Room datagram) {
    datagram[kHeaderBytesMin] = static_cast<std::uint8_t>(Tlv::auth_tag);
    datagram[kHeaderBytesMin + 1] = routing::kAuthTagBytes;
    tag_hash_.begin(agent.session_key);
    tag_hash_.add(datagram);
    routing::outer::store(&datagram[routing::kAuthTagAt], tag_hash_.end());
}

}  // namespace posthaste::tools::crowd
