// SPDX-License-Identifier: BSD-3-Clause
// Writes new outer headers for the next hop, and turns frames into answers.
#include <algorithm>
#include <bit>

#include "routing/frame/answer_flags.h"
#include "routing/frame/outer_layout.h"
#include "routing/frame/shared_datagram.h"

namespace posthaste::routing {

using namespace outer;

namespace outer {

void write_ipv4(std::uint8_t* l3,
                const std::uint8_t* source,
                const std::uint8_t* destination,
                std::uint32_t udp_bytes,
                std::uint8_t traffic_class) noexcept {
    const std::uint32_t first = 0x45 | std::uint32_t{traffic_class} << 8;  // version, header length
    // Identification 0 with "don't fragment" makes an atomic datagram (RFC 6864).
    constexpr std::uint32_t kFragment = 0x00400000;
    constexpr std::uint32_t kHopsProtocol = kOuterHopLimit | std::uint32_t{kProtocolUdp} << 8;
    const std::uint32_t total = std::byteswap(static_cast<std::uint16_t>(kIpv4Bytes + udp_bytes));
    const auto from = load<std::uint32_t>(source);
    const auto to = load<std::uint32_t>(destination);
    const std::uint64_t sum = std::uint64_t{first} + total + kFragment + kHopsProtocol + from + to;
    store(l3, first | total << 16);
    store(l3 + 4, kFragment);
    store(l3 + 8, kHopsProtocol | std::uint32_t{static_cast<std::uint16_t>(~fold(sum))} << 16);
    store(l3 + kIpv4Source, from);
    store(l3 + kIpv4Destination, to);
}

void write_ipv6(std::uint8_t* l3,
                const std::uint8_t* source,
                const std::uint8_t* destination,
                std::uint32_t udp_bytes,
                std::uint8_t traffic_class) noexcept {
    const std::uint64_t length = std::byteswap(static_cast<std::uint16_t>(udp_bytes));
    store(l3,
          std::uint64_t{ipv6_start(traffic_class)} | length << 32 |
              std::uint64_t{kProtocolUdp} << 48 | std::uint64_t{kOuterHopLimit} << 56);
    std::memmove(l3 + kIpv6Source, source, 16);
    std::memmove(l3 + kIpv6Destination, destination, 16);
}

}  // namespace outer

OuterSource outer_source(const std::uint8_t* frame, const FrameView& view) noexcept {
    OuterSource source;
    std::memcpy(source.mac.bytes.data(), frame + kMacSource, source.mac.bytes.size());
    source.ip.family = view.family;
    if (view.family == Family::ipv4) {
        std::memcpy(source.ip.bytes.data(), frame + view.l3 + kIpv4Source, 4);
    } else {
        std::memcpy(source.ip.bytes.data(), frame + view.l3 + kIpv6Source, 16);
    }
    source.udp_port = load_be16(frame + view.l4 + kUdpSource);
    source.hop_limit = frame[view.l3 + (view.family == Family::ipv4 ? 8 : 7)];
    return source;
}

IpAddress outer_destination(const std::uint8_t* frame, const FrameView& view) noexcept {
    IpAddress ip{.family = view.family};
    const std::uint32_t at = view.family == Family::ipv4 ? kIpv4Destination : kIpv6Destination;
    std::memcpy(ip.bytes.data(), frame + view.l3 + at, ip.size());
    return ip;
}

OldOuter read_outer(const std::uint8_t* frame, const FrameView& view) noexcept {
    const std::uint8_t* const l4 = frame + view.l4;
    OldOuter old;
    old.sum = address_pair_sum(frame + view.l3, view.family) + load<std::uint32_t>(l4 + kUdpSource);
    old.udp_source = load<std::uint16_t>(l4 + kUdpSource);
    old.checksum = load<std::uint16_t>(l4 + kUdpChecksum);
    old.traffic_class = traffic_class_of(frame + view.l3, view.family);
    return old;
}

namespace {

std::uint16_t source_port(const Hop& hop, const OldOuter& old) noexcept {
    return hop.udp_source == 0 ? old.udp_source : std::byteswap(hop.udp_source);
}

}  // namespace

bool rewrite_frame(std::uint8_t* out,
                   std::span<std::uint8_t> message,
                   std::uint16_t message_bytes,
                   const OldOuter& old,
                   const Hop& hop,
                   const HeaderChange& change) noexcept {
    const bool to_ipv6 = hop.destination_ip.family == Family::ipv6;
    const bool in_full = old.checksum == 0 && to_ipv6;
    if (in_full && message.size() < message_bytes) {
        return false;
    }
    const std::uint32_t udp_bytes = kUdpBytes + std::uint32_t{message_bytes};

    std::memcpy(out, hop.destination_mac.bytes.data(), 6);
    std::memcpy(out + kMacSource, hop.source_mac.bytes.data(), 6);
    std::uint8_t* l3 = out + kEthernetBytes;
    if (hop.vlan != 0) {
        store_be16(out + kEthertype, kEthertypeTag);
        store_be16(out + kEthertype + 2, hop.vlan);
        l3 += kTagBytes;
    }
    store_be16(l3 - 2, to_ipv6 ? kEthertypeIpv6 : kEthertypeIpv4);
    const std::uint8_t* const from = hop.source_ip.bytes.data();
    const std::uint8_t* const to = hop.destination_ip.bytes.data();
    std::uint8_t* l4 = nullptr;
    std::uint64_t new_sum = 0;
    if (to_ipv6) {
        write_ipv6(l3, from, to, udp_bytes, old.traffic_class);
        l4 = l3 + kIpv6Bytes;
        new_sum = halves(load<std::uint64_t>(from)) + halves(load<std::uint64_t>(from + 8)) +
                  halves(load<std::uint64_t>(to)) + halves(load<std::uint64_t>(to + 8));
    } else {
        write_ipv4(l3, from, to, udp_bytes, old.traffic_class);
        l4 = l3 + kIpv4Bytes;
        new_sum = std::uint64_t{load<std::uint32_t>(from)} + load<std::uint32_t>(to);
    }

    // The words of the message header that change: hop limit (with priority), flags, lifetime.
    std::uint8_t* const header = message.data();
    const std::uint32_t port = std::byteswap(hop.udp_port);
    const std::uint32_t source = source_port(hop, old);
    const std::uint64_t old_sum = old.sum + load<std::uint16_t>(header + 6) +
                                  load<std::uint16_t>(header + 8) +
                                  load<std::uint32_t>(header + 12);
    const std::uint32_t hops = header[6] | std::uint32_t{change.hop_limit} << 8;  // in memory order
    const std::uint32_t flags = std::byteswap(change.flags);
    const std::uint32_t lifetime = std::byteswap(change.lifetime_ms);
    header[7] = change.hop_limit;
    store(header + 8, static_cast<std::uint16_t>(flags));
    store(header + 12, lifetime);
    new_sum += std::uint64_t{port} + source + hops + flags + lifetime;

    std::uint16_t checksum = 0;
    if (old.checksum != 0) {
        // RFC 1624, equation 3. The complement of a 64-bit sum is its negative modulo 0xffff.
        checksum =
            udp_checksum_of(new_sum + halves(~old_sum) + static_cast<std::uint16_t>(~old.checksum));
    }
    const std::uint64_t length = std::byteswap(static_cast<std::uint16_t>(udp_bytes));
    store(l4,
          std::uint64_t{source} | std::uint64_t{port} << 16 | length << 32 |
              std::uint64_t{checksum} << 48);
    if (in_full) {
        // Ports and both lengths are not part of `message`, so add them.
        const std::uint64_t rest = address_pair_sum(l3, Family::ipv6) + source + port + length +
                                   pseudo_tail_sum(static_cast<std::uint16_t>(udp_bytes));
        store(l4 + kUdpChecksum, udp_checksum_of(rest + memory_sum(header, message_bytes)));
    }
    return true;
}

namespace {

// Swaps two fields of `Bytes` bytes.
template <std::size_t Bytes>
void exchange(std::uint8_t* a, std::uint8_t* b) noexcept {
    std::uint8_t kept[Bytes];
    std::memcpy(kept, a, Bytes);
    std::memcpy(a, b, Bytes);
    std::memcpy(b, kept, Bytes);
}

// The header of the answer to `request`, without flags and payload length.
WireHeader answer_header(const WireHeader& request, Type type, ErrorCode code) noexcept {
    WireHeader answer{};
    answer.magic = kMagic;
    answer.version_length = kVersion << 4 | kHeaderBytesMin / 16;
    answer.type = static_cast<std::uint8_t>(type);
    answer.performative = type == Type::ack ? request.type : static_cast<std::uint8_t>(code);
    if (type == Type::path_reply) {
        answer.performative = request.performative;
    }
    const bool accepts = type == Type::ack || type == Type::path_reply;
    answer.priority = accepts ? priority_of_ack(request) : request.priority & 0xf0;
    answer.hop_limit = kHopLimitDefault;
    answer.destination = request.source;
    answer.source = kRouterId;
    answer.conversation = request.conversation;
    answer.message = request.message;
    return answer;
}

}  // namespace

std::size_t answer_in_place(std::span<std::uint8_t> frame,
                            const FrameView& view,
                            Type type,
                            ErrorCode code,
                            std::span<const std::uint8_t> tlvs,
                            std::uint16_t reasons) noexcept {
    const bool ipv6 = view.family == Family::ipv6;
    std::uint8_t* const l3 = frame.data() + view.l3;
    // IPv4 options are removed: the answer's UDP header begins where they did.
    const std::uint32_t l4_offset = view.l3 + (ipv6 ? kIpv6Bytes : kIpv4Bytes);
    const std::size_t bare = l4_offset + kUdpBytes + kHeaderBytesMin;
    const std::size_t limit = std::min<std::size_t>(frame.size(), frame_end(view));
    if (tlvs.size() > limit - bare) {
        tlvs = {};
    }
    const auto udp_bytes = static_cast<std::uint16_t>(kUdpBytes + kHeaderBytesMin + tlvs.size());

    WireHeader request;
    std::memcpy(&request, frame.data() + view.message, sizeof request);
    const std::uint32_t ports = load<std::uint32_t>(frame.data() + view.l4);

    exchange<6>(frame.data(), frame.data() + kMacSource);
    // The router does not slow its answers down, so they are not ECN-capable (RFC 3168, section 5).
    const std::uint8_t traffic_class =
        type == Type::path_reply ? kNetworkControl : traffic_class_of(l3, view.family) & kDscpBits;
    std::uint8_t addresses[32];
    if (ipv6) {
        std::memcpy(addresses, l3 + kIpv6Source, 32);
        write_ipv6(l3, addresses + 16, addresses, udp_bytes, traffic_class);
    } else {
        std::memcpy(addresses, l3 + kIpv4Source, 8);
        write_ipv4(l3, addresses + 4, addresses, udp_bytes, traffic_class);
    }

    WireHeader answer = answer_header(request, type, code);
    answer.flags = flags_of_answer(request.flags, type, reasons);
    answer.payload_length = static_cast<std::uint16_t>(tlvs.size());
    std::uint8_t* const l4 = frame.data() + l4_offset;
    std::memcpy(l4 + kUdpBytes, &answer, sizeof answer);
    std::copy(tlvs.begin(), tlvs.end(), l4 + kUdpBytes + kHeaderBytesMin);
    // An agent receives on the port it sends from, so the ports are swapped. A router receives on
    // its own port, and the source port of a relayed frame identifies the conversation, so both are
    // kept.
    const bool to_router = (answer.flags & flag::relayed) != 0;
    store(l4, to_router ? ports : ports << 16 | ports >> 16);
    store_be16(l4 + kUdpLength, udp_bytes);
    store_be16(l4 + kUdpChecksum, 0);
    const std::uint64_t sum =
        address_pair_sum(l3, view.family) + pseudo_tail_sum(udp_bytes) + memory_sum(l4, udp_bytes);
    store(l4 + kUdpChecksum, udp_checksum_of(sum));
    return bare + tlvs.size();
}

std::string_view capability_name_in(std::span<const std::uint8_t> frame,
                                    const FrameView& view) noexcept {
    TlvReader tlvs(frame.subspan(view.message, view.header_bytes).subspan(kHeaderBytesMin));
    while (tlvs.next()) {
        if (tlvs.type() == static_cast<std::uint8_t>(Tlv::capability_name)) {
            const auto name = tlvs.value();
            return {reinterpret_cast<const char*>(name.data()), name.size()};
        }
    }
    return {};
}

void set_payload_bytes(std::uint8_t* frame, FrameView view, std::size_t bytes) noexcept {
    view.payload_bytes = static_cast<std::uint16_t>(bytes);
    reinterpret_cast<WireHeader*>(frame + view.message)->payload_length = view.payload_bytes;
    const auto udp_bytes = static_cast<std::uint16_t>(frame_end(view) - view.l4);
    std::uint8_t* const ip = frame + view.l3;
    if (view.family == Family::ipv4) {
        constexpr std::size_t kLength = 2;
        constexpr std::size_t kChecksum = 10;
        outer::store_be16(ip + kLength, frame_end(view) - view.l3);
        outer::store_be16(ip + kChecksum, 0);
        outer::store_be16(ip + kChecksum, fold_checksum(ones_sum({ip, frame + view.l4})));
    } else {
        constexpr std::size_t kLength = 4;
        outer::store_be16(ip + kLength, udp_bytes);
    }
    std::uint8_t* const udp = frame + view.l4;
    outer::store_be16(udp + outer::kUdpLength, udp_bytes);
    if (outer::load_be16(udp + outer::kUdpChecksum) != 0) {
        outer::store_be16(udp + outer::kUdpChecksum, 0);
        const std::uint16_t checksum =
            fold_checksum(ones_sum({udp, udp_bytes}, pseudo_sum(frame, view, udp_bytes)));
        outer::store_be16(udp + outer::kUdpChecksum, checksum == 0 ? 0xffff : checksum);
    }
}

}  // namespace posthaste::routing
