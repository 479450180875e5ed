// SPDX-License-Identifier: BSD-3-Clause
// Drop: the reasons for which a received frame is dropped, and their names.
//
// Counters, posthastectl and tests iterate over this list. The names are a contract: they do not
// change.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "routing/base/term.h"
#include "routing/frame/message.h"

namespace posthaste::routing {

enum class Drop : std::uint8_t {
    none = 0,
    // Outer headers.
    too_short,
    segmented,
    wrong_mac,
    wrong_vlan,
    bad_ethertype,
    bad_ip_header,
    ip_fragment,
    ip_extension,
    wrong_address,
    wrong_protocol,
    wrong_udp_port,
    bad_udp_length,
    bad_checksum,
    // Posthaste header.
    bad_length,
    bad_magic,
    bad_version,
    bad_type,
    bad_agent_id,
    bad_addressing,
    bad_tlv,
    bad_flags,
    hop_limit,
    lifetime,
    // Decisions.
    source_unknown,
    source_spoofed,
    source_moved,
    bad_tag,
    rate_limited,
    unknown_agent,
    unknown_capability,
    bad_name,
    no_provider,
    fan_out,
    policy,
    policy_wait,
    policy_unexamined,
    policy_redirect,
    access,
    no_way_back,
    revoked,
    foreign_router,
    agent_stopped,
    not_here,
    too_large,
    no_source_address,
    shed,
    // Resources.
    neighbour_unresolved,
    hold_full,
    punt_full,
    tx_full,
    port_down,
    no_headroom,
    no_buffer,
    // Control plane.
    bad_neighbour,
    control_refused,
    draining,
    count
};

inline constexpr std::size_t kDropCount = static_cast<std::size_t>(Drop::count);

struct DropReason {
    Drop drop;
    std::string_view name;
    // For a sender that set want-error. none: no answer is sent, because the header was invalid or
    // because an answer would only add load.
    ErrorCode error;
    std::string_view meaning;
};

// clang-format off
inline constexpr DropReason kDropReasons[] = {
    {Drop::none, "none", ErrorCode::none, ""},
    {Drop::too_short, "too_short", ErrorCode::none,
     "The frame is shorter than its headers specify."},
    {Drop::segmented, "segmented", ErrorCode::none,
     "The headers are not all in the first mbuf segment."},
    {Drop::wrong_mac, "wrong_mac", ErrorCode::none,
     "The frame is a unicast to another MAC address."},
    {Drop::wrong_vlan, "wrong_vlan", ErrorCode::none,
     "The VLAN tag is missing, unexpected, or of another VLAN."},
    {Drop::bad_ethertype, "bad_ethertype", ErrorCode::none,
     "The frame is neither IPv4, IPv6 nor ARP."},
    {Drop::bad_ip_header, "bad_ip_header", ErrorCode::none,
     "The IP header has an invalid version, length or checksum."},
    {Drop::ip_fragment, "ip_fragment", ErrorCode::none, "The packet is an IPv4 fragment."},
    {Drop::ip_extension, "ip_extension", ErrorCode::none,
     "The packet has an IPv6 extension header."},
    {Drop::wrong_address, "wrong_address", ErrorCode::none,
     "The IP destination is not an address of the port."},
    {Drop::wrong_protocol, "wrong_protocol", ErrorCode::none,
     "The protocol is neither UDP nor one that the router handles itself."},
    {Drop::wrong_udp_port, "wrong_udp_port", ErrorCode::none,
     "The datagram is for another UDP port."},
    {Drop::bad_udp_length, "bad_udp_length", ErrorCode::none,
     "The UDP length disagrees with the IP length."},
    {Drop::bad_checksum, "bad_checksum", ErrorCode::none,
     "The UDP checksum is invalid, or missing over IPv6."},
    {Drop::bad_length, "bad_length", ErrorCode::none,
     "The header or payload length does not match the UDP length."},
    {Drop::bad_magic, "bad_magic", ErrorCode::none, "The datagram is not a Posthaste frame."},
    {Drop::bad_version, "bad_version", ErrorCode::bad_version,
     "The version of the wire format is unknown."},
    {Drop::bad_type, "bad_type", ErrorCode::malformed,
     "The port does not accept this type of frame."},
    {Drop::bad_agent_id, "bad_agent_id", ErrorCode::malformed,
     "Destination or source is nil, or both are equal."},
    {Drop::bad_addressing, "bad_addressing", ErrorCode::malformed,
     "The addressing mode or load balancing strategy is unknown."},
    {Drop::bad_tlv, "bad_tlv", ErrorCode::malformed, "A TLV runs past the header."},
    {Drop::bad_flags, "bad_flags", ErrorCode::malformed,
     "The relayed flag is set on an edge port or missing on a fabric port, or a message has "
     "client flags without extended."},
    {Drop::hop_limit, "hop_limit", ErrorCode::hop_limit, "The hop limit was exceeded."},
    {Drop::lifetime, "lifetime", ErrorCode::lifetime,
     "The message lifetime has expired, or the frame was queued while the router stalled."},
    {Drop::source_unknown, "source_unknown", ErrorCode::unauthorised,
     "The sender on an edge port is not registered at this router."},
    {Drop::source_spoofed, "source_spoofed", ErrorCode::unauthorised,
     "The sender is registered, but at another endpoint."},
    {Drop::source_moved, "source_moved", ErrorCode::superseded,
     "The heartbeat is from an agent whose session is now at another router."},
    {Drop::bad_tag, "bad_tag", ErrorCode::unauthorised,
     "The sender's authentication tag is missing, invalid, or from an earlier session."},
    {Drop::rate_limited, "rate_limited", ErrorCode::rate_limited,
     "The sender or its tenant is over a rate limit."},
    {Drop::unknown_agent, "unknown_agent", ErrorCode::unknown_agent,
     "There is no route to the destination."},
    {Drop::unknown_capability, "unknown_capability", ErrorCode::unknown_capability,
     "No agent offers the capability."},
    {Drop::bad_name, "bad_name", ErrorCode::malformed,
     "The capability name is invalid or does not match its id."},
    {Drop::no_provider, "no_provider", ErrorCode::no_available_provider,
     "No provider of the capability is available."},
    {Drop::fan_out, "fan_out", ErrorCode::too_large,
     "Subscribers beyond fan_out_max, or beyond 256 patterns, did not receive a pub/sub message."},
    {Drop::policy, "policy", ErrorCode::unauthorised, "A content policy dropped the message."},
    {Drop::policy_wait, "policy_wait", ErrorCode::none,
     "A policy deferred the fragment. A copy may be forwarded later."},
    {Drop::policy_unexamined, "policy_unexamined", ErrorCode::overloaded,
     "A policy that could block the message is currently unable to scan it."},
    {Drop::policy_redirect, "policy_redirect", ErrorCode::redirected,
     "A policy redirected the message, so the sender must resend it."},
    {Drop::access, "access", ErrorCode::forbidden,
     "The receiver's tenant does not accept the sender."},
    {Drop::no_way_back, "no_way_back", ErrorCode::unauthorised,
     "No reply permission: the receiver's tenant does not accept the sender, and the "
     "reply is unsolicited."},
    {Drop::revoked, "revoked", ErrorCode::unauthorised,
     "The replying agent's tenant no longer accepts the caller."},
    {Drop::foreign_router, "foreign_router", ErrorCode::none,
     "The sender on a fabric port is neither a cluster member nor a configured router, "
     "or its path probe is for another router."},
    {Drop::agent_stopped, "agent_stopped", ErrorCode::no_available_provider,
     "The receiver is in the stopped state."},
    {Drop::not_here, "not_here", ErrorCode::unknown_agent,
     "The frame was already relayed and redirected, and its receiver is not on this "
     "router either."},
    {Drop::too_large, "too_large", ErrorCode::too_large,
     "The frame exceeds the egress MTU."},
    {Drop::no_source_address, "no_source_address", ErrorCode::none,
     "The egress port has no address of the next hop's family."},
    {Drop::shed, "shed", ErrorCode::overloaded,
     "Load shedding: the router is overloaded and drops low-priority frames first."},
    {Drop::neighbour_unresolved, "neighbour_unresolved", ErrorCode::unknown_agent,
     "The next hop did not answer ARP or ND."},
    {Drop::hold_full, "hold_full", ErrorCode::overloaded,
     "Too many frames are queued for address resolution."},
    {Drop::punt_full, "punt_full", ErrorCode::overloaded,
     "The ring to the control thread is full for this kind of frame."},
    {Drop::tx_full, "tx_full", ErrorCode::overloaded, "The backlog of the egress port is full."},
    {Drop::port_down, "port_down", ErrorCode::overloaded,
     "The egress port is stopped or has no link."},
    {Drop::no_headroom, "no_headroom", ErrorCode::none,
     "The mbuf has no headroom for longer outer headers."},
    {Drop::no_buffer, "no_buffer", ErrorCode::overloaded, "No mbuf is free for a copy."},
    {Drop::bad_neighbour, "bad_neighbour", ErrorCode::none,
     "An ARP, ND or echo frame is malformed."},
    {Drop::control_refused, "control_refused", ErrorCode::none,
     "A control frame was answered with an error, is not for the router, or was a stats report "
     "that the router shed."},
    {Drop::draining, "draining", ErrorCode::draining,
     "The frame arrived during graceful shutdown."},
};
// clang-format on

static_assert(
    [] {
        std::size_t row = 0;
        for (const DropReason& reason : kDropReasons) {
            if (reason.drop != static_cast<Drop>(row++)) {
                return false;
            }
        }
        return row == kDropCount;
    }(),
    "kDropReasons has one row for each Drop, in the order of the enum");

inline constexpr std::array<std::string_view, kDropCount> kDropNames = term_names(kDropReasons);

[[nodiscard]] constexpr std::string_view name_of(Drop drop) noexcept {
    return kDropReasons[static_cast<std::size_t>(drop)].name;
}

[[nodiscard]] constexpr ErrorCode error_of(Drop drop) noexcept {
    return kDropReasons[static_cast<std::size_t>(drop)].error;
}

}  // namespace posthaste::routing
