// SPDX-License-Identifier: BSD-3-Clause
#include "routing/frame/path_test.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>

#include "routing/frame/own_frame.h"

namespace posthaste::routing {

namespace {

struct WireOffer {
    Be16 label;
    Be16 bytes_max;
    Be32 heard;
};

constexpr std::size_t kOfferBytes = kTlvHeadBytes + sizeof(WireOffer);
constexpr std::size_t kAddressesMax = 2;

WireHeader header_of_test(const PathTest& test, PathTestKind kind) {
    WireHeader header{};
    header.type = static_cast<std::uint8_t>(Type::path_test);
    header.performative = static_cast<std::uint8_t>(kind);
    header.flags = test.keeps_ports ? flag::relayed : std::uint16_t{0};
    header.destination = kRouterId;
    header.conversation = test.session;
    header.message = test.number;
    return header;
}

}  // namespace

std::vector<std::uint8_t> write_path_test(const Hop& hop, const PathTest& test) {
    const std::size_t headers = ip_udp_bytes(hop.destination_ip.family) + kHeaderBytesMin;
    std::vector<std::uint8_t> payload;
    if (test.proof) {
        payload.assign(test.proof->begin(), test.proof->end());
    }
    payload.resize(std::max<std::size_t>(test.ip_bytes, headers + payload.size()) - headers);
    return write_own_frame(hop, header_of_test(test, PathTestKind::plain), payload);
}

std::vector<std::uint8_t> write_detour_question(const Hop& hop,
                                                const PathTest& test,
                                                const DetourQuestion& question) {
    std::vector<std::uint8_t> payload(kTlvBytesMax + kAddressesMax * (kTlvHeadBytes + 16));
    TlvWriter tlvs(payload);
    for (const IpAddress& ip : question.addresses) {
        tlvs.put(Tlv::router_address, std::span(ip.bytes).first(ip.size()));
    }
    tlvs.put(Tlv::agent_name, question.name);
    payload.resize(std::max(tlvs.size(), kOfferBytes));  // no answer is longer than its request
    return write_own_frame(hop, header_of_test(test, PathTestKind::detour_question), payload);
}

std::vector<std::uint8_t> write_detour_offer(const DetourOffer& offer) {
    const auto value = std::bit_cast<std::array<std::uint8_t, sizeof(WireOffer)>>(
        WireOffer{offer.label, offer.bytes_max, offer.heard});
    std::vector<std::uint8_t> payload(kOfferBytes);
    TlvWriter(payload).put(Tlv::detour_offer, value);
    return payload;
}

DetourQuestion read_detour_question(std::span<const std::uint8_t> payload) {
    DetourQuestion question;
    for (TlvReader tlvs(payload); tlvs.next();) {
        const std::span value = tlvs.value();
        if (tlvs.type() == static_cast<std::uint8_t>(Tlv::agent_name)) {
            question.name.assign(value.begin(), value.end());
        } else if (tlvs.type() == static_cast<std::uint8_t>(Tlv::router_address) &&
                   (value.size() == 4 || value.size() == 16) &&
                   question.addresses.size() < kAddressesMax) {
            IpAddress& ip = question.addresses.emplace_back();
            ip.family = value.size() == 4 ? Family::ipv4 : Family::ipv6;
            std::ranges::copy(value, ip.bytes.begin());
        }
    }
    return question;
}

std::optional<DetourOffer> read_detour_offer(std::span<const std::uint8_t> payload) {
    for (TlvReader tlvs(payload); tlvs.next();) {
        if (tlvs.type() == static_cast<std::uint8_t>(Tlv::detour_offer) &&
            tlvs.value().size() >= sizeof(WireOffer)) {
            WireOffer offer;
            std::memcpy(&offer, tlvs.value().data(), sizeof offer);
            return DetourOffer{offer.label, offer.bytes_max, offer.heard};
        }
    }
    return std::nullopt;
}

}  // namespace posthaste::routing
