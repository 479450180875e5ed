// SPDX-License-Identifier: BSD-3-Clause
// Parses and rewrites whole frames: Ethernet, 802.1Q, IPv4 or IPv6, UDP and the Posthaste header.
//
// Pure functions over byte ranges: no DPDK, no clock, no allocation. For any input, parse_frame()
// returns either a view whose offsets lie inside the first segment, or a drop reason.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>

#include "routing/base/address.h"
#include "routing/frame/drop.h"
#include "routing/frame/message.h"
#include "routing/frame/port_sources.h"

namespace posthaste::routing {

// Which frames a port accepts. The control thread builds it; it is immutable once published to
// lcores.
struct PortRules {
    Mac mac;
    std::uint16_t vlan = 0;  // 0: untagged (a tag with VLAN 0 is accepted, too)
    std::uint16_t udp_port = kUdpPortDefault;
    bool edge = true;
    bool verify_checksum = true;
    // The sender may be a kernel that leaves the UDP checksum to a device: see
    // is_partial_checksum().
    bool partial_checksums = false;
    // The frames come from a UDP socket. The kernel has checked their source, which may be a
    // loopback address or one of the port's own.
    bool on_socket = false;
    std::uint8_t ipv4_count = 0;
    std::uint8_t ipv6_count = 0;
    std::array<IpAddress, kPortAddressesMax> ipv4{};
    std::array<IpAddress, kPortAddressesMax> ipv6{};
    // An IPv4 address that the port shares with other routers by VRRP; none if its family is none.
    // It is the first of `ipv4` while this router serves it.
    IpAddress shared_ip;
    // The virtual router's MAC address while this router serves the shared address; otherwise zero.
    Mac shared_mac;
    // The same for IPv6.
    IpAddress shared_ip6;
    Mac shared_mac6;
    bool has_kernel_interface = false;  // BGP and BFD are accepted, for the kernel
    PortSources sources;                // empty on fabric ports

    [[nodiscard]] const IpAddress& shared_address(Family family) const noexcept {
        return family == Family::ipv6 ? shared_ip6 : shared_ip;
    }

    [[nodiscard]] const Mac& virtual_mac(Family family) const noexcept {
        return family == Family::ipv6 ? shared_mac6 : shared_mac;
    }

    // The MAC address of frames from and to an address of the port.
    [[nodiscard]] const Mac& mac_of(const IpAddress& own) const noexcept {
        const Mac& served = virtual_mac(own.family);
        return served.is_zero() || own != shared_address(own.family) ? mac : served;
    }

    // The port's addresses of a family, without the shared one.
    [[nodiscard]] std::span<const IpAddress> own_addresses(Family family) const noexcept {
        const auto all = family == Family::ipv6 ? std::span(ipv6).first(ipv6_count)
                                                : std::span(ipv4).first(ipv4_count);
        return all.subspan(virtual_mac(family).is_zero() ? 0 : 1);
    }

    // The source address of frames to an agent with this Endpoint::source. Null: it depends on the
    // agent's address, or the port has none of that family.
    [[nodiscard]] const IpAddress* source_address(Family family,
                                                  std::uint8_t source) const noexcept {
        if (const IpAddress& used = sources.of(family)[source]; !used.is_none()) {
            return &used;
        }
        if (const IpAddress& shared = shared_address(family); !shared.is_none()) {
            return &shared;
        }
        const auto own = own_addresses(family);
        return own.size() == 1 ? own.data() : nullptr;
    }

    // UDP source port of messages that leave by this port. On edge ports it is the port that agents
    // send to, because connected sockets, NAT and firewalls accept answers from there only. On
    // fabric ports it is 0: the source port is kept, so that conversations between two routers
    // spread over receive queues.
    [[nodiscard]] std::uint16_t udp_source() const noexcept {
        return edge ? udp_port : std::uint16_t{0};
    }
};

// What to do with a parsed frame.
enum class FrameKind : std::uint8_t {
    // to be forwarded; includes an error frame on a fabric port that is addressed to an agent
    message,
    heartbeat,   // answered on the lcore
    control,     // register, deregister: for the control thread
    neighbour,   // ARP, neighbour discovery, ping, VRRP, BGP, BFD: for the control thread
    path_test,   // of another router; answered on the lcore
    path_reply,  // of another router, or its question for a detour: for the control thread
    detour,      // a message or an error that another router sends through this one
};

struct FrameView {
    FrameKind kind = FrameKind::message;
    Family family = Family::none;
    std::uint16_t l3 = 0;             // offsets from the start of the frame, in bytes
    std::uint16_t l4 = 0;             // UDP header
    std::uint16_t message = 0;        // Posthaste header; 0 until it has been checked
    std::uint16_t header_bytes = 0;   // fixed header and TLVs
    std::uint16_t payload_bytes = 0;  // after them
};

// Result of the checksum check by the NIC, if the port has one.
enum class ChecksumHint : std::uint8_t { unknown, good, bad };

// `first` is the first segment of a frame of `frame_bytes` bytes (first.size() <= frame_bytes).
// Makes every check of the wire format that needs no lookup, in the order of enum Drop, and returns
// the first failure. Bytes after the IP datagram (Ethernet padding) are ignored: the frame ends at
// frame_end(view).
//
// All headers must lie in `first` (else Drop::segmented). If the datagram is longer than `first`,
// the caller must verify the UDP checksum (checksum_pending); see ones_sum(). If the checksum is
// partial, the caller must complete it before the frame is sent (checksum_partial).
//
// With Drop::none, and a kind other than neighbour, `view` is complete. With a drop, view.message
// is set only if the sender may be answered: lengths, magic and checksum are right, the frame names
// a source, and it is not an answer itself. It is 0 otherwise. wants_error() tells whether the
// sender asked for errors.
struct ParseResult {
    Drop drop = Drop::none;
    bool checksum_pending = false;  // the caller must verify it over all segments
    bool checksum_partial = false;  // the caller must write the checksum
};

[[nodiscard]] ParseResult parse_frame(std::span<const std::uint8_t> first,
                                      std::uint32_t frame_bytes,
                                      const PortRules& rules,
                                      ChecksumHint hint,
                                      FrameView& view) noexcept;

// Offset of the end of the payload.
[[nodiscard]] constexpr std::uint32_t frame_end(const FrameView& view) noexcept {
    return std::uint32_t{view.l4} + 8U + view.header_bytes + view.payload_bytes;
}

// The message header. view.message must be set.
[[nodiscard]] inline const WireHeader& header_of(const std::uint8_t* frame,
                                                 const FrameView& view) noexcept {
    return *reinterpret_cast<const WireHeader*>(frame + view.message);
}

// Whether the sender of a dropped frame gets an error. Requests always do, messages if they have
// the flag. Answers, and errors above all, never do.
[[nodiscard]] inline bool wants_error(const WireHeader& header) noexcept {
    switch (static_cast<Type>(header.type)) {
        case Type::register_agent:
        case Type::heartbeat:
        case Type::deregister:
        case Type::query:
            return true;
        case Type::query_reply:
        case Type::ack:
        case Type::error:
        case Type::hello:
        case Type::cookie:
        case Type::path_test:
        case Type::path_reply:
        case Type::detour_error:
            return false;
        default:
            return (header.flags & flag::want_error) != 0;
    }
}

// The sender's addresses in the outer headers.
struct OuterSource {
    Mac mac;
    IpAddress ip;
    std::uint16_t udp_port = 0;
    std::uint8_t hop_limit = 0;  // of the IP header
};

[[nodiscard]] OuterSource outer_source(const std::uint8_t* frame, const FrameView& view) noexcept;
[[nodiscard]] IpAddress outer_destination(const std::uint8_t* frame,
                                          const FrameView& view) noexcept;

// Whether a TCP or UDP header, of which `l4` has both ports, belongs to BGP (RFC 4271) or to BFD
// over one hop (RFC 5881).
[[nodiscard]] bool is_bgp_or_bfd(std::uint8_t protocol, const std::uint8_t* l4) noexcept;

// Bytes of an IP packet before its UDP payload.
[[nodiscard]] constexpr std::uint32_t ip_udp_bytes(Family family) noexcept {
    return family == Family::ipv6 ? 48 : 28;
}

// Next hop of a frame: all values that the new outer header needs.
struct Hop {
    Mac source_mac;
    Mac destination_mac;
    std::uint16_t vlan = 0;  // 0: untagged
    IpAddress source_ip;     // same family as destination_ip
    IpAddress destination_ip;
    std::uint16_t udp_port = 0;    // destination
    std::uint16_t udp_source = 0;  // 0: keep the source port, a hash of the conversation
};

inline constexpr std::uint8_t kOuterHopLimit = 64;  // IPv4 TTL and IPv6 hop limit of frames we send

[[nodiscard]] constexpr std::size_t outer_bytes(Family family, bool tagged) noexcept {
    return 14 + (tagged ? 4U : 0U) + (family == Family::ipv6 ? 40U : 20U) + 8U;
}

// New values of the header fields that a router changes.
struct HeaderChange {
    std::uint8_t hop_limit = 0;
    std::uint16_t flags = 0;
    std::uint32_t lifetime_ms = 0;
};

// The values of the old outer header that rewrite_frame() needs, in memory order.
struct OldOuter {
    std::uint64_t sum = 0;  // ones-complement sum of the old IP addresses and both ports
    std::uint16_t udp_source = 0;
    std::uint16_t checksum = 0;
    std::uint8_t traffic_class = 0;  // DSCP and ECN
};

[[nodiscard]] OldOuter read_outer(const std::uint8_t* frame, const FrameView& view) noexcept;

// Rewrites a frame for its next hop. Writes the new outer header, outer_bytes(family, hop.vlan !=
// 0) bytes, at `out`, and changes the message header. `out` must end where `message` begins. It may
// overlap the old outer header, which is not read here. `message` is the contiguous part of the UDP
// payload, at least the fixed header; `message_bytes` is the length of the whole (view.header_bytes
// + view.payload_bytes).
//
// A UDP checksum is updated (RFC 1624). An absent one over IPv4 stays absent towards IPv4, and is
// computed in full towards IPv6. Returns false, with nothing written, if that is needed but
// `message` is not the whole payload.
[[nodiscard]] bool rewrite_frame(std::uint8_t* out,
                                 std::span<std::uint8_t> message,
                                 std::uint16_t message_bytes,
                                 const OldOuter& old,
                                 const Hop& hop,
                                 const HeaderChange& change) noexcept;

// Turns a received frame, in place, into the answer to it:
// - MAC and IP addresses are swapped. IPv4 options are removed.
// - UDP ports are swapped, unless the frame was relayed: routers receive on one port only.
// - The source becomes kRouterId, the destination the old source.
// - Conversation, message id, priority and the relayed flag are kept.
// - An error or query reply to an extended frame gets the flags `reasons` (answer_flags.h).
// - The performative byte of an ack is the type it acknowledges, and a path reply repeats that of
//   the test. In other answers it is `code`.
// - The payload is replaced by `tlvs`, if they fit in full. `tlvs` must not lie in the frame.
//
// Returns the answer's length, never more than the frame's. `view.message` must be set, and `frame`
// (the first segment) must contain the fixed header.
[[nodiscard]] std::size_t answer_in_place(std::span<std::uint8_t> frame,
                                          const FrameView& view,
                                          Type type,
                                          ErrorCode code,
                                          std::span<const std::uint8_t> tlvs,
                                          std::uint16_t reasons = 0) noexcept;

// The capability name in the header; empty if there is none. `frame` is the first segment.
[[nodiscard]] std::string_view capability_name_in(std::span<const std::uint8_t> frame,
                                                  const FrameView& view) noexcept;

// Sets all lengths and checksums of a frame in one piece whose payload has changed. An absent UDP
// checksum stays absent.
void set_payload_bytes(std::uint8_t* frame, FrameView view, std::size_t bytes) noexcept;

// RFC 1071 sum of big-endian 16-bit words, added to `sum`. An odd last byte is padded. For a
// datagram in pieces, `odd_offset` says that this piece begins at an odd offset.
[[nodiscard]] std::uint64_t ones_sum(std::span<const std::uint8_t> bytes,
                                     std::uint64_t sum = 0,
                                     bool odd_offset = false) noexcept;
[[nodiscard]] std::uint16_t fold_checksum(std::uint64_t sum) noexcept;  // complemented
// Sum of the pseudo header. A datagram's checksum is right if fold_checksum() over this and all
// bytes from view.l4 on gives 0.
[[nodiscard]] std::uint64_t pseudo_sum(const std::uint8_t* frame,
                                       const FrameView& view,
                                       std::uint16_t udp_bytes) noexcept;
// Whether the UDP checksum field, which must not be 0, covers the pseudo header only. Linux leaves
// it so if it expects a device to complete the checksum (CHECKSUM_PARTIAL in skbuff.h). On a veth,
// a bridge or a tap no device does.
[[nodiscard]] bool is_partial_checksum(const std::uint8_t* frame,
                                       const FrameView& view,
                                       std::uint16_t udp_bytes) noexcept;
// Whether the UDP checksum of a contiguous datagram is right.
[[nodiscard]] bool udp_checksum_holds(const std::uint8_t* frame,
                                      const FrameView& view,
                                      std::uint16_t udp_bytes) noexcept;

}  // namespace posthaste::routing
