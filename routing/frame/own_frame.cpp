// SPDX-License-Identifier: BSD-3-Clause
#include "routing/frame/own_frame.h"

#include <algorithm>
#include <bit>
#include <cstring>

#include "routing/base/check.h"
#include "routing/frame/outer_layout.h"

namespace posthaste::routing {

std::vector<std::uint8_t> write_own_frame(const Hop& hop,
                                          WireHeader header,
                                          std::span<const std::uint8_t> payload) {
    const std::size_t outer = outer_bytes(hop.destination_ip.family, hop.vlan != 0);
    const std::size_t message_bytes = kHeaderBytesMin + payload.size();
    std::vector<std::uint8_t> frame(outer + message_bytes);
    header.magic = kMagic;
    header.version_length = kVersion << 4 | kHeaderBytesMin / 16;
    header.hop_limit = kHopLimitDefault;
    header.payload_length = static_cast<std::uint16_t>(payload.size());
    header.source = kRouterId;
    const std::span message = std::span(frame).subspan(outer);
    std::memcpy(message.data(), &header, sizeof header);
    std::ranges::copy(payload, message.begin() + sizeof header);

    // rewrite_frame() updates a checksum. This is the one for addresses and ports of 0.
    const auto udp_bytes = static_cast<std::uint16_t>(outer::kUdpBytes + message_bytes);
    const std::uint16_t checksum =
        fold_checksum(ones_sum(message, outer::kProtocolUdp + 2ULL * udp_bytes));
    // An absent checksum is 0, a sum of 0 is sent as 0xffff (RFC 768).
    const std::uint16_t present = checksum == 0 ? 0xffff : std::byteswap(checksum);
    const bool tests_path = header.type == static_cast<std::uint8_t>(Type::path_test);
    const OldOuter old{.checksum = present,
                       .traffic_class = tests_path ? outer::kNetworkControl : std::uint8_t{0}};
    const bool written = rewrite_frame(frame.data(),
                                       message,
                                       static_cast<std::uint16_t>(message_bytes),
                                       old,
                                       hop,
                                       {.hop_limit = kHopLimitDefault, .flags = header.flags});
    CHECK(written);
    return frame;
}

std::vector<std::uint8_t> write_empty_datagram(const Hop& hop) {
    const Family family = hop.destination_ip.family;
    std::vector<std::uint8_t> frame = write_own_frame(hop, {}, {});
    frame.resize(outer_bytes(family, hop.vlan != 0));
    std::uint8_t* const udp = frame.data() + frame.size() - outer::kUdpBytes;
    std::uint8_t* const ip = udp - (family == Family::ipv6 ? outer::kIpv6Bytes : outer::kIpv4Bytes);
    (family == Family::ipv6 ? outer::write_ipv6 : outer::write_ipv4)(
        ip, hop.source_ip.bytes.data(), hop.destination_ip.bytes.data(), outer::kUdpBytes, 0);
    outer::store_be16(udp + outer::kUdpLength, outer::kUdpBytes);
    outer::store_be16(udp + outer::kUdpChecksum, 0);
    outer::store(udp + outer::kUdpChecksum,
                 outer::udp_checksum_of(outer::address_pair_sum(ip, family) +
                                        outer::pseudo_tail_sum(outer::kUdpBytes) +
                                        outer::memory_sum(udp, outer::kUdpBytes)));
    return frame;
}

std::vector<std::uint8_t> write_notice(const Hop& hop,
                                       const AgentId& agent,
                                       ErrorCode code,
                                       std::string_view text) {
    WireHeader header{};
    header.type = static_cast<std::uint8_t>(Type::error);
    header.performative = static_cast<std::uint8_t>(code);
    header.destination = agent;
    return write_own_frame(hop, header, error_tlv(code, text));
}

std::vector<std::uint8_t> error_tlv(ErrorCode code, std::string_view text, std::size_t room) {
    if (room <= kTlvHeadBytes) {
        return {};
    }
    if (kTlvHeadBytes + 1 + text.size() > std::min(room, kTlvBytesMax)) {
        text = {};
    }
    std::vector<std::uint8_t> tlv(kTlvHeadBytes + 1 + text.size());
    TlvWriter(tlv).put(Tlv::error, static_cast<char>(code) + std::string(text));
    return tlv;
}

}  // namespace posthaste::routing
