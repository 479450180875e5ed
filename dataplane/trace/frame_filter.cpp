// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/trace/frame_filter.h"

#include <rte_ether.h>
#include <rte_ip.h>
#include <rte_udp.h>

#include <algorithm>

namespace posthaste::dataplane {

namespace {

bool names_capability(std::span<const std::uint8_t> message, std::string_view name) noexcept {
    for (routing::TlvReader tlvs(header_tlvs(message)); !name.empty() && tlvs.next();) {
        if (tlvs.type() == static_cast<std::uint8_t>(routing::Tlv::capability_name)) {
            return std::ranges::equal(tlvs.value(), name);
        }
    }
    return false;
}

}  // namespace

std::span<const std::uint8_t> find_message(std::span<const std::uint8_t> frame) noexcept {
    if (frame.size() < routing::kHeaderBytesMin) {
        return {};
    }
    const auto word_at = [frame](std::size_t at) { return frame[at] << 8 | frame[at + 1]; };
    std::size_t ip = sizeof(rte_ether_hdr);
    if (word_at(ip - 2) == RTE_ETHER_TYPE_VLAN) {
        ip += sizeof(rte_vlan_hdr);
    }
    std::size_t message = ip + sizeof(rte_udp_hdr);
    if (word_at(ip - 2) == RTE_ETHER_TYPE_IPV4 &&
        frame[ip + offsetof(rte_ipv4_hdr, next_proto_id)] == IPPROTO_UDP) {
        message += std::size_t{frame[ip] & 0x0fU} * RTE_IPV4_IHL_MULTIPLIER;
    } else if (word_at(ip - 2) == RTE_ETHER_TYPE_IPV6 &&
               frame[ip + offsetof(rte_ipv6_hdr, proto)] == IPPROTO_UDP) {
        message += sizeof(rte_ipv6_hdr);
    } else {
        return {};
    }
    if (message + routing::kHeaderBytesMin > frame.size() || word_at(message) != routing::kMagic) {
        return {};
    }
    return frame.subspan(message);
}

std::span<const std::uint8_t> header_tlvs(std::span<const std::uint8_t> message) noexcept {
    const auto& header = *reinterpret_cast<const routing::WireHeader*>(message.data());
    const std::size_t end = std::clamp(header.header_bytes(), sizeof header, message.size());
    return message.first(end).subspan(sizeof header);
}

void FrameFilter::set_capability(std::string_view name) noexcept {
    capability = routing::capability_id(name);
    capability_name = {};
    name.copy(capability_name.data(), routing::kCapabilityNameMax);
}

bool FrameFilter::matches_bytes(std::span<const std::uint8_t> frame) const noexcept {
    const std::span message = find_message(frame);
    if (message.empty()) {
        return !agent && !capability && !flagged;
    }
    const auto& header = *reinterpret_cast<const routing::WireHeader*>(message.data());
    const auto type = static_cast<routing::Type>(header.type);
    return (!flagged || (header.flags & routing::flag::trace) != 0) &&
           (!agent || header.source == *agent || header.destination == *agent) &&
           (!capability || header.destination == *capability ||
            names_capability(message, capability_name.data())) &&
           (path_tests || (type != routing::Type::path_test && type != routing::Type::path_reply));
}

}  // namespace posthaste::dataplane
