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

#include "routing/frame/message.h"

namespace posthaste::routing {

enum class Drop : std::uint8_t {
    none = 0,
    // Outer headers.
    too_short,       // fewer bytes than the headers say
    segmented,       // headers not contiguous in the first mbuf segment
    wrong_mac,       // unicast to another MAC address
    wrong_vlan,      // VLAN tag missing, unexpected, or of another VLAN
    bad_ethertype,   // neither IPv4, IPv6 nor ARP
    bad_ip_header,   // version, header length, total length or header checksum
    ip_fragment,     // an IPv4 fragment
    ip_extension,    // IPv6 extension header
    wrong_address,   // IP destination is not an address of the port
    wrong_protocol,  // neither UDP nor a protocol the router answers itself
    wrong_udp_port,  // UDP, but not to the port's Posthaste port
    bad_udp_length,  // UDP length disagrees with the IP length
    bad_checksum,    // UDP checksum wrong, or absent over IPv6
    // Posthaste header.
    bad_length,  // header length or payload length disagrees with the UDP length
    bad_magic,
    bad_version,
    bad_type,        // a type this port does not accept
    bad_agent_id,    // destination or source nil, or both equal
    bad_addressing,  // unknown addressing or strategy
    bad_tlv,         // a TLV runs past the header
    bad_flags,       // relayed from an edge port, or not relayed on a fabric port
    hop_limit,
    lifetime,
    // Decisions.
    source_unknown,  // edge: the source agent is not registered on this router
    source_spoofed,  // edge: registered, but at another endpoint
    source_moved,    // edge: a heartbeat of an agent whose session is at another router now
    bad_tag,         // edge: the tag is missing, wrong, or of an earlier session
    rate_limited,    // edge: the sender or its tenant is over a rate limit
    unknown_agent,
    unknown_capability,
    bad_name,           // no valid name, or not the name that belongs to the id
    no_provider,        // no provider of the capability is available
    fan_out,            // more copies than one frame may have
    policy,             // dropped by a content policy
    policy_wait,        // a policy has put the fragment aside; a copy may go on later
    policy_unexamined,  // a policy that could stop the message cannot search it now
    policy_redirect,    // the sender is told to send the message again, for a redirect
    access,             // the receiver's tenant does not accept the sender
    no_way_back,        // the same, for an answer to an agent that has not asked
    agent_stopped,
    not_here,           // relayed and redirected before, and the agent is not attached here either
    too_large,          // does not fit the egress port's MTU
    no_source_address,  // egress port has no address of the next hop's family
    shed,               // overload: frames of lower priority are dropped first
    // Resources.
    neighbour_unresolved,  // held for a neighbour that did not answer
    hold_full,             // too many frames are held for a neighbour
    punt_full,             // the control thread is behind: the ring of this class is full
    tx_full,               // egress backlog full
    port_down,             // egress port stopped or without link
    no_headroom,           // no headroom for longer outer headers
    no_buffer,             // no mbuf for a copy
    // Control plane.
    bad_neighbour,    // malformed ARP, neighbour discovery or echo
    control_refused,  // a control frame that was answered with an error, or is not for the router
    draining,         // arrived while the router shuts down
    count
};

inline constexpr std::size_t kDropCount = static_cast<std::size_t>(Drop::count);

struct DropReason {
    Drop drop;
    std::string_view name;
    // For a sender that set want-error. none: no answer is sent, because the header was invalid or
    // because an answer would only add load.
    ErrorCode error;
};

inline constexpr DropReason kDropReasons[] = {
    {Drop::none, "none", ErrorCode::none},
    {Drop::too_short, "too_short", ErrorCode::none},
    {Drop::segmented, "segmented", ErrorCode::none},
    {Drop::wrong_mac, "wrong_mac", ErrorCode::none},
    {Drop::wrong_vlan, "wrong_vlan", ErrorCode::none},
    {Drop::bad_ethertype, "bad_ethertype", ErrorCode::none},
    {Drop::bad_ip_header, "bad_ip_header", ErrorCode::none},
    {Drop::ip_fragment, "ip_fragment", ErrorCode::none},
    {Drop::ip_extension, "ip_extension", ErrorCode::none},
    {Drop::wrong_address, "wrong_address", ErrorCode::none},
    {Drop::wrong_protocol, "wrong_protocol", ErrorCode::none},
    {Drop::wrong_udp_port, "wrong_udp_port", ErrorCode::none},
    {Drop::bad_udp_length, "bad_udp_length", ErrorCode::none},
    {Drop::bad_checksum, "bad_checksum", ErrorCode::none},
    {Drop::bad_length, "bad_length", ErrorCode::none},
    {Drop::bad_magic, "bad_magic", ErrorCode::none},
    {Drop::bad_version, "bad_version", ErrorCode::bad_version},
    {Drop::bad_type, "bad_type", ErrorCode::malformed},
    {Drop::bad_agent_id, "bad_agent_id", ErrorCode::malformed},
    {Drop::bad_addressing, "bad_addressing", ErrorCode::malformed},
    {Drop::bad_tlv, "bad_tlv", ErrorCode::malformed},
    {Drop::bad_flags, "bad_flags", ErrorCode::malformed},
    {Drop::hop_limit, "hop_limit", ErrorCode::hop_limit},
    {Drop::lifetime, "lifetime", ErrorCode::lifetime},
    {Drop::source_unknown, "source_unknown", ErrorCode::unauthorised},
    {Drop::source_spoofed, "source_spoofed", ErrorCode::unauthorised},
    {Drop::source_moved, "source_moved", ErrorCode::superseded},
    {Drop::bad_tag, "bad_tag", ErrorCode::unauthorised},
    {Drop::rate_limited, "rate_limited", ErrorCode::rate_limited},
    {Drop::unknown_agent, "unknown_agent", ErrorCode::unknown_agent},
    {Drop::unknown_capability, "unknown_capability", ErrorCode::unknown_capability},
    {Drop::bad_name, "bad_name", ErrorCode::malformed},
    {Drop::no_provider, "no_provider", ErrorCode::no_available_provider},
    {Drop::fan_out, "fan_out", ErrorCode::too_large},
    {Drop::policy, "policy", ErrorCode::unauthorised},
    {Drop::policy_wait, "policy_wait", ErrorCode::none},
    {Drop::policy_unexamined, "policy_unexamined", ErrorCode::overloaded},
    {Drop::policy_redirect, "policy_redirect", ErrorCode::redirected},
    {Drop::access, "access", ErrorCode::forbidden},
    {Drop::no_way_back, "no_way_back", ErrorCode::unauthorised},
    {Drop::agent_stopped, "agent_stopped", ErrorCode::no_available_provider},
    {Drop::not_here, "not_here", ErrorCode::unknown_agent},
    {Drop::too_large, "too_large", ErrorCode::too_large},
    {Drop::no_source_address, "no_source_address", ErrorCode::none},
    {Drop::shed, "shed", ErrorCode::overloaded},
    {Drop::neighbour_unresolved, "neighbour_unresolved", ErrorCode::unknown_agent},
    {Drop::hold_full, "hold_full", ErrorCode::overloaded},
    {Drop::punt_full, "punt_full", ErrorCode::overloaded},
    {Drop::tx_full, "tx_full", ErrorCode::overloaded},
    {Drop::port_down, "port_down", ErrorCode::overloaded},
    {Drop::no_headroom, "no_headroom", ErrorCode::none},
    {Drop::no_buffer, "no_buffer", ErrorCode::overloaded},
    {Drop::bad_neighbour, "bad_neighbour", ErrorCode::none},
    {Drop::control_refused, "control_refused", ErrorCode::none},
    {Drop::draining, "draining", ErrorCode::draining},
};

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

inline constexpr std::array<std::string_view, kDropCount> kDropNames = [] {
    std::array<std::string_view, kDropCount> names;
    for (std::size_t i = 0; i < kDropCount; ++i) {
        names[i] = kDropReasons[i].name;
    }
    return names;
}();

[[nodiscard]] constexpr std::string_view name_of(Drop drop) noexcept {
    return kDropReasons[static_cast<std::size_t>(drop)].name;
}

[[nodiscard]] constexpr ErrorCode error_of(Drop drop) noexcept {
    return kDropReasons[static_cast<std::size_t>(drop)].error;
}

}  // namespace posthaste::routing
