// SPDX-License-Identifier: BSD-3-Clause
// parse_frame(): parses a frame layer by layer.
#include <algorithm>

#include "routing/frame/client_flags.h"
#include "routing/frame/detour.h"
#include "routing/frame/pack.h"
#include "routing/frame/path_test.h"
#include "routing/frame/reading.h"

namespace posthaste::routing {

using namespace outer;

namespace {

// The path of a valid frame is inlined into one function, so that values stay in registers.
#define POSTHASTE_HOT [[nodiscard, gnu::always_inline]] inline

// An id as two words, compared without a call to memcmp().
struct IdWords {
    std::uint64_t low;
    std::uint64_t high;

    explicit IdWords(const AgentId& id) noexcept
        : low(load<std::uint64_t>(id.bytes.data())),
          high(load<std::uint64_t>(id.bytes.data() + 8)) {}

    [[nodiscard]] bool nil() const noexcept { return (low | high) == 0; }

    [[nodiscard]] bool operator==(const IdWords& other) const noexcept {
        return ((low ^ other.low) | (high ^ other.high)) == 0;
    }
};

[[nodiscard]] Drop check_other_type(const WireHeader& header, bool edge, FrameKind& kind) noexcept {
    switch (static_cast<Type>(header.type)) {
        case Type::error:
            return edge ? Drop::bad_type : Drop::none;  // handled as a message
        case Type::heartbeat:
            kind = FrameKind::heartbeat;
            return edge ? Drop::none : Drop::bad_type;
        case Type::register_agent:
        case Type::deregister:
        case Type::query:
        case Type::hello:
        case Type::stats_report:
            kind = FrameKind::control;
            return edge ? Drop::none : Drop::bad_type;
        case Type::path_test:
            kind = is_detour_question(header) ? FrameKind::path_reply : FrameKind::path_test;
            return edge ? Drop::bad_type : Drop::none;
        case Type::path_reply:
            kind = FrameKind::path_reply;
            return edge ? Drop::bad_type : Drop::none;
        case Type::detour_message:
        case Type::detour_error:
            kind = FrameKind::detour;
            return edge ? Drop::bad_type : Drop::none;
        default:
            return Drop::bad_type;
    }
}

[[nodiscard]] bool sound_tlvs(std::span<const std::uint8_t> tlvs) noexcept {
    TlvReader reader(tlvs);
    while (reader.next()) {
    }
    return reader.ok();
}

// Checks a message header whose lengths are valid.
POSTHASTE_HOT Drop check_header(const WireHeader& header,
                                std::uint32_t header_bytes,
                                bool edge,
                                FrameKind& kind) noexcept {
    const bool message = header.type == static_cast<std::uint8_t>(Type::message);
    if (!message) [[unlikely]] {
        if (const Drop why = check_other_type(header, edge, kind); why != Drop::none) {
            return why;
        }
        if (kind == FrameKind::path_test || kind == FrameKind::path_reply) {
            return Drop::none;  // from router to router; it names no agents
        }
    }
    const IdWords source(header.source);
    const IdWords destination(header.destination);
    const IdWords router(kRouterId);
    const bool error = header.type == static_cast<std::uint8_t>(Type::error) ||
                       header.type == static_cast<std::uint8_t>(Type::detour_error);
    if (destination.nil() || source.nil() || source == destination ||
        (source == router && !error)) {
        return Drop::bad_agent_id;
    }
    if (header.addressing() > kAddressingMax ||
        (header.strategy() > kStrategyMax && !is_provider_pack(header) &&
         !is_repetition_for_provider(header))) {
        return Drop::bad_addressing;
    }
    const bool request = !message && !error && kind != FrameKind::detour;
    if (request && (header.addressing() != 0 || destination != router)) {
        return Drop::bad_addressing;
    }
    if (header_bytes > kHeaderBytesMin) [[unlikely]] {
        const auto* const bytes = reinterpret_cast<const std::uint8_t*>(&header);
        if (!sound_tlvs({bytes + kHeaderBytesMin, header_bytes - kHeaderBytesMin})) {
            return Drop::bad_tlv;
        }
    }
    const std::uint16_t flags = header.flags;
    const bool relayed = (flags & flag::relayed) != 0;
    if (edge ? (flags & (flag::relayed | flag::redirected)) != 0 : !relayed) {
        return Drop::bad_flags;
    }
    // Policies rely on how extended senders address and retransmit their fragments.
    if (message && (flags & flag::extended) == 0 && (flags & flag::of_clients) != 0) {
        return Drop::bad_flags;
    }
    return header.hop_limit == 0 ? Drop::hop_limit : Drop::none;
}

// Whether an error can be sent: the source is an agent, and the frame is not an answer itself.
[[nodiscard]] bool answerable(const WireHeader& header) noexcept {
    const IdWords source(header.source);
    return !source.nil() && source != IdWords(kRouterId) &&
           header.type != static_cast<std::uint8_t>(Type::query_reply) &&
           header.type != static_cast<std::uint8_t>(Type::ack) &&
           header.type != static_cast<std::uint8_t>(Type::error);
}

// Parses `bytes` bytes of UDP payload. The checksum has been verified or is pending.
POSTHASTE_HOT Drop parse_message(Reading& in, std::uint32_t bytes) noexcept {
    FrameView& view = in.view;
    const std::uint32_t at = view.l4 + kUdpBytes;
    if (bytes < kHeaderBytesMin) {
        return Drop::bad_length;
    }
    if (const Drop why = in.reach(at + kHeaderBytesMin); why != Drop::none) {
        return why;
    }
    const auto& header = *reinterpret_cast<const WireHeader*>(in.bytes + at);
    if (header.magic != kMagic) {
        return Drop::bad_magic;
    }
    view.header_bytes = kHeaderBytesMin;
    view.payload_bytes = static_cast<std::uint16_t>(bytes - kHeaderBytesMin);
    Drop why = Drop::bad_version;
    if (header.version() == kVersion) [[likely]] {
        const auto header_bytes = static_cast<std::uint32_t>(header.header_bytes());
        if (header_bytes < kHeaderBytesMin) {
            return Drop::bad_length;
        }
        if (header_bytes + header.payload_length != bytes) [[unlikely]] {
            if (in.rules.edge || !has_detour_mark(header) || header_bytes > bytes) {
                return Drop::bad_length;
            }
        }
        if (const Drop far = in.reach(at + header_bytes); far != Drop::none) {
            return far;
        }
        view.header_bytes = static_cast<std::uint16_t>(header_bytes);
        view.payload_bytes = static_cast<std::uint16_t>(bytes - header_bytes);
        why = check_header(header, header_bytes, in.rules.edge, view.kind);
    }
    if (why == Drop::none || (!in.pending && answerable(header))) {
        view.message = static_cast<std::uint16_t>(at);
    }
    return why;
}

// For a datagram of which only the start was received: a first fragment, or a frame cut by a packet
// socket. Returns too_large if the sender can be answered, otherwise `otherwise`.
[[nodiscard]] Drop parse_start(Reading& in, Drop otherwise) noexcept {
    FrameView& view = in.view;
    const std::uint32_t at = view.l4 + kUdpBytes;
    if (in.group || at + kHeaderBytesMin > in.first ||
        load_be16(in.bytes + view.l4 + kUdpDestination) != in.rules.udp_port) {
        return otherwise;
    }
    const auto& header = *reinterpret_cast<const WireHeader*>(in.bytes + at);
    if (header.magic != kMagic || header.version() != kVersion) {
        return otherwise;
    }
    view.header_bytes = kHeaderBytesMin;
    view.payload_bytes = static_cast<std::uint16_t>(in.first - at - kHeaderBytesMin);
    view.message = static_cast<std::uint16_t>(answerable(header) ? at : 0);
    return Drop::too_large;
}

// `ip_payload`: bytes after the IP header. All of them are in the frame.
POSTHASTE_HOT Drop parse_udp(Reading& in, std::uint32_t ip_payload) noexcept {
    const std::uint32_t at = in.view.l4;
    if (ip_payload < kUdpBytes) {
        return Drop::bad_udp_length;
    }
    if (const Drop why = in.reach(at + kUdpBytes); why != Drop::none) {
        return why;
    }
    const std::uint8_t* const udp = in.bytes + at;
    if (load_be16(udp + kUdpDestination) != in.rules.udp_port) [[unlikely]] {
        return parse_for_kernel(in, kProtocolUdp, ip_payload, Drop::wrong_udp_port);
    }
    if (load_be16(udp + kUdpLength) != ip_payload) {
        return Drop::bad_udp_length;
    }
    if (load<std::uint16_t>(udp + kUdpChecksum) == 0) {
        if (in.view.family == Family::ipv6) {
            return Drop::bad_checksum;
        }
    } else if (in.rules.partial_checksums && in.hint == ChecksumHint::unknown &&
               is_partial_checksum(in.bytes, in.view, static_cast<std::uint16_t>(ip_payload))) {
        in.partial = true;
    } else if (in.rules.verify_checksum && in.hint != ChecksumHint::good) {
        if (in.hint == ChecksumHint::bad) {
            return Drop::bad_checksum;
        }
        if (at + ip_payload > in.first) {
            in.pending = true;
        } else if (!udp_checksum_holds(in.bytes, in.view, static_cast<std::uint16_t>(ip_payload))) {
            return Drop::bad_checksum;
        }
    }
    return parse_message(in, ip_payload - kUdpBytes);
}

// Whether the checksum is right and the source can be answered: not 0/8, 127/8, multicast or
// reserved. `bytes`: length of the header.
[[nodiscard]] inline bool sound_ipv4(const PortRules& rules,
                                     const std::uint8_t* ip,
                                     std::uint32_t bytes) noexcept {
    std::uint64_t sum = halves(load<std::uint64_t>(ip)) + halves(load<std::uint64_t>(ip + 8)) +
                        load<std::uint32_t>(ip + 16);
    for (std::uint32_t option = kIpv4Bytes; option < bytes; option += 4) {
        sum += load<std::uint32_t>(ip + option);
    }
    return fold(sum) == 0xffff && (is_ipv4_host(ip + kIpv4Source) || rules.on_socket);
}

// For a datagram to this port of which only the start was received.
[[nodiscard]] Drop parse_ipv4_start(Reading& in,
                                    std::uint32_t header_bytes,
                                    Drop otherwise) noexcept {
    constexpr std::uint16_t kOffset = 0x1fff;
    const std::uint32_t at = in.view.l3;
    const std::uint8_t* const ip = in.bytes + at;
    if (at + header_bytes > in.first || !sound_ipv4(in.rules, ip, header_bytes) ||
        (load_be16(ip + 6) & kOffset) != 0 || ip[9] != kProtocolUdp ||
        !is_port_ipv4(in.rules, ip + kIpv4Destination)) {
        return otherwise;
    }
    in.view.l4 = static_cast<std::uint16_t>(at + header_bytes);
    return parse_start(in, otherwise);
}

POSTHASTE_HOT Drop parse_ipv4(Reading& in) noexcept {
    FrameView& view = in.view;
    view.family = Family::ipv4;
    const std::uint32_t at = view.l3;
    if (const Drop why = in.reach(at + kIpv4Bytes); why != Drop::none) {
        return why;
    }
    const std::uint8_t* const ip = in.bytes + at;
    const std::uint32_t header_bytes = (ip[0] & 0x0fU) * 4;
    const std::uint32_t total = load_be16(ip + 2);
    if ((ip[0] >> 4) != 4 || header_bytes < kIpv4Bytes || total < header_bytes) {
        return Drop::bad_ip_header;
    }
    if (at + total > in.whole) [[unlikely]] {
        return parse_ipv4_start(in, header_bytes, Drop::too_short);
    }
    if (const Drop why = in.reach(at + header_bytes); why != Drop::none) {
        return why;
    }
    if (!sound_ipv4(in.rules, ip, header_bytes)) {
        return Drop::bad_ip_header;
    }
    constexpr std::uint16_t kMoreOrOffset = 0x3fff;
    if ((load_be16(ip + 6) & kMoreOrOffset) != 0) [[unlikely]] {
        return parse_ipv4_start(in, header_bytes, Drop::ip_fragment);
    }
    if (!is_port_ipv4(in.rules, ip + kIpv4Destination)) [[unlikely]] {
        return parse_vrrp(in);
    }
    view.l4 = static_cast<std::uint16_t>(at + header_bytes);
    if (ip[9] == kProtocolUdp) [[likely]] {
        return in.group ? Drop::wrong_mac : parse_udp(in, total - header_bytes);
    }
    constexpr std::uint8_t kEchoRequest = 8;
    return ip[9] == kProtocolIcmp
               ? parse_icmp(in, total - header_bytes, kEchoRequest, true)
               : parse_for_kernel(in, ip[9], total - header_bytes, Drop::wrong_protocol);
}

[[nodiscard]] inline bool is_from_ipv6_host(const PortRules& rules,
                                            const std::uint8_t* ip) noexcept {
    return is_ipv6_host(ip + kIpv6Source) || rules.on_socket;
}

[[nodiscard]] bool is_ipv6_extension(std::uint8_t next_header) noexcept {
    switch (next_header) {
        case 0:    // hop-by-hop options
        case 43:   // routing
        case 44:   // fragment
        case 50:   // encapsulating security payload
        case 51:   // authentication
        case 60:   // destination options
        case 135:  // mobility
        case 139:  // host identity
        case 140:  // shim6
            return true;
        default:
            return false;
    }
}

// Like parse_ipv4_start(). `extension`: bytes before the UDP header.
[[nodiscard]] Drop parse_ipv6_start(Reading& in,
                                    std::uint8_t protocol,
                                    std::uint32_t extension,
                                    Drop otherwise) noexcept {
    const std::uint8_t* const ip = in.bytes + in.view.l3;
    if (protocol != kProtocolUdp || !is_from_ipv6_host(in.rules, ip) ||
        !is_port_ipv6(in.rules, ip + kIpv6Destination)) {
        return otherwise;
    }
    in.view.l4 = static_cast<std::uint16_t>(in.view.l3 + kIpv6Bytes + extension);
    return parse_start(in, otherwise);
}

POSTHASTE_HOT Drop parse_ipv6(Reading& in) noexcept {
    FrameView& view = in.view;
    view.family = Family::ipv6;
    const std::uint32_t at = view.l3;
    if (const Drop why = in.reach(at + kIpv6Bytes); why != Drop::none) {
        return why;
    }
    const std::uint8_t* const ip = in.bytes + at;
    if ((ip[0] >> 4) != 6) {
        return Drop::bad_ip_header;
    }
    const std::uint32_t payload_bytes = load_be16(ip + 4);
    const std::uint8_t next_header = ip[6];
    if (at + kIpv6Bytes + payload_bytes > in.whole) [[unlikely]] {
        return parse_ipv6_start(in, next_header, 0, Drop::too_short);
    }
    if (is_ipv6_extension(next_header)) [[unlikely]] {
        constexpr std::uint8_t kFragment = 44;
        constexpr std::uint32_t kFragmentBytes = 8;
        const bool first = next_header == kFragment &&
                           at + kIpv6Bytes + kFragmentBytes <= in.first &&
                           (load_be16(ip + kIpv6Bytes + 2) & 0xfff9) == 1;
        return first ? parse_ipv6_start(in, ip[kIpv6Bytes], kFragmentBytes, Drop::ip_extension)
                     : Drop::ip_extension;
    }
    view.l4 = static_cast<std::uint16_t>(at + kIpv6Bytes);
    const bool to_port = is_port_ipv6(in.rules, ip + kIpv6Destination);
    if (next_header == kProtocolIcmpv6) {
        constexpr std::uint8_t kEchoRequest = 128;
        if (!to_port && !is_neighbour_group(in.rules, ip + kIpv6Destination)) {
            return Drop::wrong_address;
        }
        return parse_icmp(
            in, payload_bytes, kEchoRequest, to_port && is_from_ipv6_host(in.rules, ip));
    }
    if (!to_port) [[unlikely]] {
        return parse_vrrp(in);
    }
    if (next_header != kProtocolUdp) [[unlikely]] {
        return parse_for_kernel(in, next_header, payload_bytes, Drop::wrong_protocol);
    }
    if (!is_from_ipv6_host(in.rules, ip)) {
        return Drop::bad_ip_header;
    }
    return in.group ? Drop::wrong_mac : parse_udp(in, payload_bytes);
}

[[nodiscard]] bool is_shared_mac(const PortRules& rules, const std::uint8_t* at) noexcept {
    const auto is = [at](const Mac& served) { return !served.is_zero() && same_mac(at, served); };
    return is(rules.shared_mac) || is(rules.shared_mac6);
}

POSTHASTE_HOT Drop parse_ethernet(Reading& in) noexcept {
    if (const Drop why = in.reach(kEthernetBytes); why != Drop::none) {
        return why;
    }
    constexpr std::uint64_t kMacMask = 0xffff'ffff'ffff;
    const std::uint8_t* const bytes = in.bytes;
    const std::uint64_t destination = load<std::uint64_t>(bytes) & kMacMask;
    const std::uint8_t* const mac = in.rules.mac.bytes.data();
    const std::uint64_t own = load<std::uint32_t>(mac) | std::uint64_t{load<std::uint16_t>(mac + 4)}
                                                             << 32;
    in.group = (bytes[0] & 1) != 0;
    const bool sender_is_group = (bytes[kMacSource] & 1) != 0;
    if (sender_is_group || (destination != own && !in.group && !is_shared_mac(in.rules, bytes)))
        [[unlikely]] {
        return Drop::wrong_mac;
    }
    std::uint32_t l3 = kEthernetBytes;
    std::uint16_t ethertype = load_be16(bytes + kEthertype);
    std::uint16_t vlan = 0;
    if (ethertype == kEthertypeTag) {
        l3 += kTagBytes;
        if (const Drop why = in.reach(l3); why != Drop::none) {
            return why;
        }
        vlan = load_be16(bytes + kEthertype + 2) & 0x0fff;
        ethertype = load_be16(bytes + kEthertype + 4);
    }
    if (vlan != in.rules.vlan) {
        return Drop::wrong_vlan;
    }
    in.view.l3 = static_cast<std::uint16_t>(l3);
    switch (ethertype) {
        case kEthertypeIpv4:
            return parse_ipv4(in);
        case kEthertypeIpv6:
            return parse_ipv6(in);
        case kEthertypeArp:
            return parse_arp(in);
        default:
            return Drop::bad_ethertype;
    }
}

}  // namespace

ParseResult parse_frame(std::span<const std::uint8_t> first,
                        std::uint32_t frame_bytes,
                        const PortRules& rules,
                        ChecksumHint hint,
                        FrameView& view) noexcept {
    view = {};
    const auto readable =
        static_cast<std::uint32_t>(std::min<std::size_t>(first.size(), frame_bytes));
    Reading in{first.data(), readable, frame_bytes, rules, hint, view};
    const Drop drop = parse_ethernet(in);
    return {drop, drop == Drop::none && in.pending, drop == Drop::none && in.partial};
}

}  // namespace posthaste::routing
