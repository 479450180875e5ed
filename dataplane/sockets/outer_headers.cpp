// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/sockets/outer_headers.h"

#include <algorithm>

#include "routing/frame/outer_layout.h"

namespace posthaste::dataplane {

using routing::Family;
namespace outer = routing::outer;

namespace {

// Writes the Ethernet and IP headers. Returns a pointer to the IP payload.
std::uint8_t* write_link_and_ip(std::uint8_t* frame,
                                const Arrival& arrival,
                                const routing::IpAddress& source,
                                std::uint8_t protocol,
                                std::uint32_t bytes) noexcept {
    outer::store(frame, arrival.own_mac.bytes);
    outer::store(frame + outer::kMacSource, arrival.peer_mac.bytes);
    std::uint8_t* const ip = frame + outer::kEthernetBytes;
    const std::uint8_t* const own = arrival.own.bytes.data();
    if (source.family == Family::ipv6) {
        outer::store_be16(frame + outer::kEthertype, outer::kEthertypeIpv6);
        outer::write_ipv6(ip, source.bytes.data(), own, bytes, arrival.traffic_class);
        ip[6] = protocol;
        ip[7] = arrival.hop_limit;
        return ip + outer::kIpv6Bytes;
    }
    outer::store_be16(frame + outer::kEthertype, outer::kEthertypeIpv4);
    outer::write_ipv4(ip, source.bytes.data(), own, bytes, arrival.traffic_class);
    if (ip[8] != arrival.hop_limit || ip[9] != protocol) {
        ip[8] = arrival.hop_limit;
        ip[9] = protocol;
        outer::store_be16(ip + 10, 0);
        outer::store_be16(ip + 10,
                          routing::fold_checksum(routing::ones_sum({ip, outer::kIpv4Bytes})));
    }
    return ip + outer::kIpv4Bytes;
}

void write_udp_header(std::uint8_t* udp,
                      std::uint16_t from,
                      std::uint16_t to,
                      std::uint32_t bytes) noexcept {
    outer::store_be16(udp + outer::kUdpSource, from);
    outer::store_be16(udp + outer::kUdpDestination, to);
    outer::store_be16(udp + outer::kUdpLength, bytes);
    outer::store_be16(udp + outer::kUdpChecksum, 0);
}

}  // namespace

void write_datagram_headers(std::uint8_t* frame,
                            const Arrival& arrival,
                            std::uint32_t payload_bytes) noexcept {
    const auto bytes = static_cast<std::uint16_t>(outer::kUdpBytes + payload_bytes);
    std::uint8_t* const udp =
        write_link_and_ip(frame, arrival, arrival.peer, outer::kProtocolUdp, bytes);
    write_udp_header(udp, arrival.peer_port, arrival.own_port, bytes);
    const std::uint64_t pseudo =
        outer::address_pair_sum(frame + outer::kEthernetBytes, arrival.peer.family) +
        outer::pseudo_tail_sum(bytes);
    outer::store(udp + outer::kUdpChecksum, outer::fold(pseudo));
}

// RFC 792, RFC 1191 and RFC 4443 define the ICMP and ICMPv6 formats written here.
std::size_t write_refusal_frame(std::uint8_t* frame,
                                const Arrival& arrival,
                                const Refusal& refusal) noexcept {
    const bool four = arrival.peer.family == Family::ipv4;
    const std::uint32_t ip_udp_bytes = routing::ip_udp_bytes(arrival.peer.family);
    const auto quote =
        refusal.quote.first(std::min(refusal.quote.size(), sizeof(routing::WireHeader)));
    const auto bytes =
        static_cast<std::uint32_t>(outer::kIcmpBytesMin + ip_udp_bytes + quote.size());
    const std::uint8_t protocol = four ? outer::kProtocolIcmp : outer::kProtocolIcmpv6;
    std::uint8_t* const icmp = write_link_and_ip(frame, arrival, refusal.reporter, protocol, bytes);

    const bool is_closed = refusal.mtu == 0;
    outer::store(icmp, std::uint64_t{0});
    icmp[0] = four ? 3 : is_closed ? 1 : 2;
    icmp[1] = four ? (is_closed ? 3 : 4) : (is_closed ? 4 : 0);
    if (refusal.has_no_host) {
        icmp[1] = four ? 1 : 3;
    }
    outer::store_be16(icmp + 6, refusal.mtu);

    // The ICMP error quotes the headers of the failed datagram. The socket does not report that
    // datagram's length, so use a length just above the MTU.
    const std::uint32_t udp_bytes =
        std::max<std::uint32_t>(refusal.mtu, ip_udp_bytes) + 1 - ip_udp_bytes + outer::kUdpBytes;
    std::uint8_t* const quoted = icmp + outer::kIcmpBytesMin;
    const auto write_ip = four ? outer::write_ipv4 : outer::write_ipv6;
    write_ip(quoted, arrival.own.bytes.data(), arrival.peer.bytes.data(), udp_bytes, 0);
    std::uint8_t* const payload = quoted + ip_udp_bytes;
    write_udp_header(payload - outer::kUdpBytes, arrival.own_port, arrival.peer_port, udp_bytes);
    std::ranges::copy(quote, payload);

    const std::uint8_t* const addresses = frame + outer::kEthernetBytes + outer::kIpv6Source;
    const std::uint64_t pseudo = four ? 0 : routing::ones_sum({addresses, 32}, bytes + protocol);
    outer::store_be16(icmp + 2, routing::fold_checksum(routing::ones_sum({icmp, bytes}, pseudo)));
    return static_cast<std::size_t>(icmp - frame) + bytes;
}

}  // namespace posthaste::dataplane
