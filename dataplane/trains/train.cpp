// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/trains/train.h"

#include <algorithm>
#include <cstring>

#include "routing/frame/outer_layout.h"

namespace posthaste::dataplane {

namespace {

// Offsets from the IP header.
constexpr std::uint32_t kIpv4LengthAt = 2;
constexpr std::uint32_t kIpv4FragmentAt = 6;
constexpr std::uint32_t kIpv4ProtocolAt = 9;
constexpr std::uint32_t kIpv4ChecksumAt = 10;
constexpr std::uint32_t kIpv6LengthAt = 4;
constexpr std::uint32_t kIpv6NextHeaderAt = 6;

struct UdpPlace {
    routing::Family family = routing::Family::ipv4;
    std::uint32_t begin = 0;  // offset of the UDP header; 0: not UDP, or an IP fragment
    std::uint32_t end = 0;
};

// Locates the UDP datagram. Reads only the Ethernet header and the fixed part of the IP header.
UdpPlace find_udp(const std::uint8_t* frame) noexcept {
    namespace outer = routing::outer;
    const std::uint8_t* const ip = frame + outer::kEthernetBytes;
    const std::uint16_t ethertype = outer::load_be16(frame + outer::kEthertype);
    if (ethertype == outer::kEthertypeIpv6 && ip[kIpv6NextHeaderAt] == outer::kProtocolUdp) {
        const std::uint32_t begin = outer::kEthernetBytes + outer::kIpv6Bytes;
        return {routing::Family::ipv6, begin, begin + outer::load_be16(ip + kIpv6LengthAt)};
    }
    constexpr std::uint16_t kFragmentBits = 0x3fff;
    const std::uint32_t header = (ip[0] & 0x0fU) * 4;
    if (ethertype == outer::kEthertypeIpv4 && ip[kIpv4ProtocolAt] == outer::kProtocolUdp &&
        header >= outer::kIpv4Bytes &&
        (outer::load_be16(ip + kIpv4FragmentAt) & kFragmentBits) == 0) {
        return {routing::Family::ipv4,
                outer::kEthernetBytes + header,
                outer::kEthernetBytes + outer::load_be16(ip + kIpv4LengthAt)};
    }
    return {};
}

// Sets the IPv4 total length. Updates the header checksum incrementally (RFC 1624), so that a wrong
// checksum stays wrong.
void change_ipv4_length(std::uint8_t* ip, std::uint32_t bytes) noexcept {
    namespace outer = routing::outer;
    std::uint64_t sum = outer::load<std::uint16_t>(ip + kIpv4ChecksumAt) ^ 0xffffU;
    sum += outer::load<std::uint16_t>(ip + kIpv4LengthAt) ^ 0xffffU;
    outer::store_be16(ip + kIpv4LengthAt, bytes);
    sum += outer::load<std::uint16_t>(ip + kIpv4LengthAt);
    outer::store(ip + kIpv4ChecksumAt, static_cast<std::uint16_t>(~outer::fold(sum)));
}

}  // namespace

Train Train::of(std::span<const std::uint8_t> head, std::uint32_t frame_bytes) noexcept {
    namespace outer = routing::outer;
    if (head.size() < outer::kEthernetBytes + outer::kIpv6Bytes) {
        return {};
    }
    const UdpPlace udp = find_udp(head.data());
    const std::uint32_t headers = udp.begin + outer::kUdpBytes;
    if (udp.begin == 0 || headers + routing::kHeaderBytesMin > head.size()) {
        return {};
    }
    const auto& first = *reinterpret_cast<const routing::WireHeader*>(&head[headers]);
    const auto segment = static_cast<std::uint32_t>(first.header_bytes() + first.payload_length);
    if (headers + segment >= udp.end) [[likely]] {
        return {};
    }
    if (first.magic != routing::kMagic || first.header_bytes() < routing::kHeaderBytesMin ||
        udp.end > frame_bytes ||
        outer::load_be16(&head[udp.begin + outer::kUdpLength]) != udp.end - udp.begin) {
        return {};
    }
    Train train;
    train.family_ = udp.family;
    train.headers_ = train.next_ = headers;
    train.segment_ = segment;
    train.end_ = udp.end;
    // Tell a GSO batch from a single datagram with stray bytes after its message, which is
    // malformed and must not be split into valid frames. It is a batch if a second message follows,
    // or if it is longer than `head`, which can hold any single datagram of the port.
    return udp.end > head.size() || train.has_second_message(head) ? train : Train();
}

bool Train::has_second_message(std::span<const std::uint8_t> frame) const noexcept {
    for (std::uint32_t at = next_ + segment_; at + routing::kHeaderBytesMin <= end_;
         at += segment_) {
        if (routing::outer::load_be16(&frame[at]) == routing::kMagic) {
            return true;
        }
    }
    return false;
}

std::uint32_t Train::limit_to(std::uint32_t bytes) noexcept {
    if (bytes >= end_) {
        return 0;
    }
    const std::uint32_t all = (end_ - next_ + segment_ - 1) / segment_;
    const std::uint32_t whole = (std::max(bytes, next_) - next_) / segment_;
    end_ = next_ + whole * segment_;
    return all - whole;
}

std::uint32_t Train::cut(const std::uint8_t* frame, std::span<std::uint8_t> out) noexcept {
    namespace outer = routing::outer;
    const std::uint32_t payload = std::min(segment_, end_ - next_);
    const auto copied = std::min(payload, static_cast<std::uint32_t>(out.size() - headers_));
    std::memcpy(out.data(), frame, headers_);
    std::memcpy(out.data() + headers_, frame + next_, copied);
    next_ += payload;

    std::uint8_t* const ip = out.data() + outer::kEthernetBytes;
    std::uint8_t* const udp = out.data() + headers_ - outer::kUdpBytes;
    const auto udp_bytes = static_cast<std::uint16_t>(outer::kUdpBytes + payload);
    if (family_ == routing::Family::ipv4) {
        change_ipv4_length(ip, headers_ - outer::kEthernetBytes + payload);
    } else {
        outer::store_be16(ip + kIpv6LengthAt, udp_bytes);
    }
    outer::store_be16(udp + outer::kUdpLength, udp_bytes);
    if (outer::load<std::uint16_t>(udp + outer::kUdpChecksum) != 0) {
        const std::uint64_t pseudo =
            outer::address_pair_sum(ip, family_) + outer::pseudo_tail_sum(udp_bytes);
        outer::store(udp + outer::kUdpChecksum, outer::fold(pseudo));
    }
    return headers_ + copied;
}

}  // namespace posthaste::dataplane
