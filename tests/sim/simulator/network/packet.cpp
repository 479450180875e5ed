// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/simulator/network/packet.h"

#include <net/ethernet.h>
#include <netinet/ip_icmp.h>
#include <rte_ip.h>

#include <algorithm>

#include "routing/base/check.h"
#include "routing/frame/outer_layout.h"

namespace posthaste::sim {

namespace {

using routing::outer::load;
using routing::outer::store;

constexpr std::size_t kIpBytes = 20;
constexpr std::size_t kUdpBytes = 8;
constexpr std::size_t kTcpBytes = 20;
constexpr std::size_t kIcmpBytes = 8 + kUdpOverhead;  // with the headers that it quotes
constexpr std::size_t kArpBytes = 28;

std::uint16_t get16(const std::uint8_t* at) {
    return ntohs(load<std::uint16_t>(at));
}

std::uint32_t get32(const std::uint8_t* at) {
    return ntohl(load<std::uint32_t>(at));
}

void put16(std::uint8_t* at, std::size_t value) {
    store(at, htons(static_cast<std::uint16_t>(value)));
}

void put32(std::uint8_t* at, std::uint32_t value) {
    store(at, htonl(value));
}

// For a header in network order. It is 0 for bytes that have their checksum.
std::uint16_t checksum_of(const std::uint8_t* first, std::size_t bytes, std::uint64_t sum = 0) {
    std::size_t at = 0;
    for (; at + 4 <= bytes; at += 4) {
        sum += load<std::uint32_t>(first + at);
    }
    sum += rte_raw_cksum(first + at, bytes - at);
    return static_cast<std::uint16_t>(~rte_raw_cksum(&sum, sizeof sum));
}

std::uint16_t udp_checksum_of(const std::uint8_t* ip) {
    const std::uint16_t bytes = get16(ip + kIpBytes + 4);
    return checksum_of(ip + 12, 8 + bytes, htons(IPPROTO_UDP) + htons(bytes));
}

Flow flow_of(const std::uint8_t* ip) {
    return {{get32(ip + 12), get16(ip + kIpBytes)}, {get32(ip + 16), get16(ip + kIpBytes + 2)}};
}

// Writes the IP header, and the ports behind it.
void put_flow(std::uint8_t* ip, const Packet& packet, std::size_t ip_bytes) {
    const Flow& flow = packet.flow;
    ip[0] = 0x45;
    put16(ip + 2, ip_bytes);
    put16(ip + 6, IP_DF);
    ip[8] = packet.hop_limit;
    ip[9] = packet.protocol;
    put32(ip + 12, flow.from.ip);
    put32(ip + 16, flow.to.ip);
    store(ip + 10, checksum_of(ip, kIpBytes));
    put16(ip + kIpBytes, flow.from.port);
    put16(ip + kIpBytes + 2, flow.to.port);
    if (packet.protocol == IPPROTO_UDP) {
        put16(ip + kIpBytes + 4, ip_bytes - kIpBytes);
    }
}

std::size_t header_bytes_of(std::uint8_t protocol) {
    return kIpBytes + (protocol == IPPROTO_UDP   ? kUdpBytes
                       : protocol == IPPROTO_TCP ? kTcpBytes
                                                 : kIcmpBytes);
}

}  // namespace

Endpoint Endpoint::of(const sockaddr& address) {
    const auto in = load<sockaddr_in>(reinterpret_cast<const std::uint8_t*>(&address));
    return {ntohl(in.sin_addr.s_addr), ntohs(in.sin_port)};
}

sockaddr_in Endpoint::to_kernel() const {
    return {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(ip)}, .sin_zero = {}};
}

std::optional<Packet> Packet::of(ByteView frame) {
    const std::uint8_t* const ip = &frame[kEthernetBytes];
    if (get16(ip - 2) != ETHERTYPE_IP || ip[0] != 0x45) {
        return std::nullopt;
    }
    CHECK(kEthernetBytes + get16(ip + 2) <= frame.size() && checksum_of(ip, kIpBytes) == 0);
    const std::uint8_t* const inner = ip + kIpBytes;
    Packet packet{.protocol = ip[9], .flow = flow_of(ip), .hop_limit = ip[8]};
    if (packet.protocol == IPPROTO_UDP) {
        CHECK(get16(inner + 6) == 0 || udp_checksum_of(ip) == 0);
    } else if (packet.protocol == IPPROTO_TCP) {
        packet.sequence = get32(inner + 4);
        packet.acknowledged = get32(inner + 8);
        packet.flags = inner[13];
    } else if (packet.protocol == IPPROTO_ICMP && inner[0] == ICMP_DEST_UNREACH) {
        packet.code = inner[1];
        packet.mtu = get16(inner + 6);
        packet.refused = flow_of(inner + 8);
        packet.refused_bytes = get16(inner + 10) - kUdpOverhead;
    } else {
        return std::nullopt;
    }
    packet.data = ByteView(ip, get16(ip + 2)).subspan(header_bytes_of(packet.protocol));
    return packet;
}

// TCP has no checksum here: only simulated hosts read it.
Bytes Packet::to_frame() const {
    const std::size_t ip_bytes = header_bytes_of(protocol) + data.size();
    Bytes frame(kEthernetBytes + ip_bytes);
    std::uint8_t* const ip = &frame[kEthernetBytes];
    std::uint8_t* const inner = ip + kIpBytes;
    put16(ip - 2, ETHERTYPE_IP);
    put_flow(ip, *this, ip_bytes);
    std::copy_n(data.data(), data.size(), ip + header_bytes_of(protocol));
    if (protocol == IPPROTO_UDP) {
        const std::uint16_t sum = udp_checksum_of(ip);
        store<std::uint16_t>(inner + 6, sum == 0 ? 0xffff : sum);
    } else if (protocol == IPPROTO_TCP) {
        put32(inner + 4, sequence);
        put32(inner + 8, acknowledged);
        put16(inner + 12, kTcpBytes / 4 << 12 | flags);
    } else {
        put32(inner, std::uint32_t{ICMP_DEST_UNREACH} << 24 | std::uint32_t{code} << 16);
        put16(inner + 6, mtu);
        put_flow(inner + 8, {.flow = refused}, kUdpOverhead + refused_bytes);
        store(inner + 2, checksum_of(inner, ip_bytes - kIpBytes));
    }
    return frame;
}

std::optional<Arp> Arp::of(ByteView frame) {
    const std::uint8_t* const arp = &frame[kEthernetBytes];
    if (get16(arp - 2) != ETHERTYPE_ARP) {
        return std::nullopt;
    }
    return Arp{get16(arp + 6) == 1,
               load<Mac>(arp + 8),
               get32(arp + 14),
               load<Mac>(arp + 18),
               get32(arp + 24)};
}

Bytes Arp::to_frame() const {
    Bytes frame(kEthernetBytes + kArpBytes);
    std::uint8_t* const arp = &frame[kEthernetBytes];
    put16(arp - 2, ETHERTYPE_ARP);
    put16(arp, 1);
    put16(arp + 2, ETHERTYPE_IP);
    put16(arp + 4, sizeof(Mac) << 8 | sizeof(Ip));
    put16(arp + 6, is_request ? 1 : 2);
    store(arp + 8, sender_mac);
    put32(arp + 14, sender);
    store(arp + 18, target_mac);
    put32(arp + 24, target);
    return frame;
}

Mac destination_of(ByteView frame) {
    return load<Mac>(frame.data());
}

Mac source_of(ByteView frame) {
    return load<Mac>(frame.data() + sizeof(Mac));
}

}  // namespace posthaste::sim
