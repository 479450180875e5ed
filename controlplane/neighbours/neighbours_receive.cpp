// SPDX-License-Identifier: BSD-3-Clause
// Neighbours: what received frames change.
#include <cstring>

#include "controlplane/neighbours/neighbours.h"

namespace posthaste::controlplane {

using routing::Drop;
using routing::Family;
using routing::IpAddress;
using routing::Mac;

namespace {

void add_report(NeighbourOutput& output, std::uint16_t port, const NeighbourMessage& error) {
    const routing::Endpoint to{.ip = error.target,
                               .udp_port = error.refused_port,
                               .mac = error.frame_source,
                               .port = port};
    if (error.kind == NeighbourMessageKind::port_unreachable) {
        output.unreachable.push_back({to, error.hop_limit, error.refused_source});
        return;
    }
    if (error.kind == NeighbourMessageKind::host_unreachable) {
        output.lost_hosts.push_back(to);
        return;
    }
    TooBig report{to, error.refused_bytes, error.mtu, std::nullopt};
    if (error.refused_payload.size() >= sizeof(routing::WireHeader)) {
        report.header = routing::WireHeader{};
        std::memcpy(&*report.header, error.refused_payload.data(), sizeof(routing::WireHeader));
    }
    output.too_big.push_back(report);
}

}  // namespace

Drop Neighbours::receive(std::uint16_t port,
                         std::span<const std::uint8_t> frame,
                         std::uint64_t now_ms) {
    if (port >= ports_.size()) {
        return Drop::port_down;
    }
    const auto parsed = parse_neighbour_frame(frame, ports_[port].settings.vlan);
    if (!parsed) {
        ++counters_.malformed;
        return parsed.error();
    }
    if (!parsed->frame_destination.is_group() &&
        !ports_[port].is_own_mac(parsed->frame_destination)) {
        return Drop::wrong_mac;
    }
    if (ports_[port].is_own_mac(parsed->frame_source) || !ports_[port].up) {
        // Our own frame came back, another router serves the same address, or the port is down.
        ++counters_.ignored;
        return Drop::none;
    }
    switch (parsed->kind) {
        case NeighbourMessageKind::arp_request:
        case NeighbourMessageKind::arp_reply:
            receive_arp(port, *parsed, now_ms);
            break;
        case NeighbourMessageKind::solicitation:
            receive_solicitation(port, *parsed, now_ms);
            break;
        case NeighbourMessageKind::advertisement:
            receive_advertisement(port, *parsed, now_ms);
            break;
        case NeighbourMessageKind::echo_request:
            receive_echo(port, *parsed, now_ms);
            break;
        case NeighbourMessageKind::port_unreachable:
        case NeighbourMessageKind::host_unreachable:
        case NeighbourMessageKind::too_big:
            receive_error(port, *parsed);
            break;
        case NeighbourMessageKind::ignored:
            ++counters_.ignored;
            break;
    }
    return Drop::none;
}

void Neighbours::receive_arp(std::uint16_t port,
                             const NeighbourMessage& message,
                             std::uint64_t now_ms) {
    if (refuse_conflict(port, message.source, message.frame_source, now_ms)) {
        return;
    }
    const bool asks_us =
        message.kind == NeighbourMessageKind::arp_request && ports_[port].is_own(message.target);
    // A request for our address adds no entry, but updates the MAC of a known neighbour.
    if (message.source.is_unicast_host() && (!asks_us || table_.contains({port, message.source}))) {
        const bool solicited = message.kind == NeighbourMessageKind::arp_reply &&
                               !message.frame_destination.is_group();
        if (solicited) {
            output_.answered.emplace_back(port, message.source);
        }
        hear({port, message.source}, *message.link_address, solicited, now_ms);
    }
    if (asks_us) {
        answer(port, message.target, message, now_ms);
    }
}

void Neighbours::receive_solicitation(std::uint16_t port,
                                      const NeighbourMessage& message,
                                      std::uint64_t now_ms) {
    if (refuse_conflict(port, message.source, message.frame_source, now_ms)) {
        return;
    }
    if (!ports_[port].is_own(message.target) ||
        (message.destination != message.target &&
         message.destination != solicited_node_address(message.target))) {
        ++counters_.ignored;
        return;
    }
    const Key key{port, message.source};
    if (message.link_address && table_.contains(key)) {
        hear(key, *message.link_address, false, now_ms);
    }
    answer(port, message.target, message, now_ms);
}

// RFC 4861, 7.2.5.
void Neighbours::receive_advertisement(std::uint16_t port,
                                       const NeighbourMessage& message,
                                       std::uint64_t now_ms) {
    if (refuse_conflict(port, message.target, message.frame_source, now_ms)) {
        return;
    }
    if (message.solicited) {
        output_.answered.emplace_back(port, message.target);
    }
    const Key key{port, message.target};
    const auto at = table_.find(key);
    if (at == table_.end()) {
        ++counters_.strangers;
        return;
    }
    const Entry& entry = at->second;
    const bool solicited = message.solicited && ports_[port].is_own(message.destination);
    if (!message.link_address) {
        // Without the option it can only confirm the known MAC.
        if (entry.mac && solicited) {
            hear(key, Mac(*entry.mac), true, now_ms);
        }
        return;
    }
    if (entry.mac && *entry.mac != *message.link_address && !message.override_known) {
        if (entry.state == NeighbourState::reachable && !entry.adjacencies.empty()) {
            start_probing(at, now_ms);
        }
        return;
    }
    hear(key, *message.link_address, solicited, now_ms);
}

void Neighbours::receive_echo(std::uint16_t port,
                              const NeighbourMessage& message,
                              std::uint64_t now_ms) {
    const std::size_t ip_bytes = message.family == Family::ipv4 ? 20 : 40;
    if (message.frame_destination.is_group() || !ports_[port].is_own(message.target) ||
        ports_[port].is_own(message.source) ||
        message.icmp.size() + ip_bytes > ports_[port].settings.mtu) {
        ++counters_.ignored;
        return;
    }
    if (!ports_[port].echoes.take(static_cast<std::uint32_t>(now_ms))) {
        ++counters_.replies_suppressed;
        ++counters_.echoes_suppressed;
        return;
    }
    send(port, make_echo_reply(ports_[port].side_of(message.target), message));
    ++counters_.echo_replies;
}

// Accepts a report only about datagrams sent from this port. That of a closed port must come from
// the host itself; any router on the way may send the others.
void Neighbours::receive_error(std::uint16_t port, const NeighbourMessage& message) {
    const bool is_closed = message.kind == NeighbourMessageKind::port_unreachable;
    if ((is_closed && message.source != message.target) ||
        !ports_[port].is_own(message.refused_source) || !ports_[port].is_own(message.destination)) {
        ++counters_.ignored;
        return;
    }
    counters_.unreachable += is_closed ? 1 : 0;
    add_report(output_, port, message);
}

// Another host claims `ip`. If it is our address, announce it again, at a limited rate (RFC
// 5227, 2.4 b), and ignore the rest of the frame.
bool Neighbours::refuse_conflict(std::uint16_t port,
                                 const IpAddress& ip,
                                 const Mac& other,
                                 std::uint64_t now_ms) {
    if (!ports_[port].is_own(ip)) {
        return false;
    }
    if (ports_[port].settings.is_service(ip)) {
        return true;  // another router of the site
    }
    ++counters_.conflicts;
    // VRRP settles which router serves a shared address, and its master announces it. A router that
    // is about to yield would only draw the hosts back to its own MAC address.
    if (ports_[port].is_served(ip)) {
        return true;
    }
    Port& state = ports_[port];
    if (!state.defended || now_ms >= state.defended_at_ms + kDefendIntervalMs) {
        state.defended = true;
        state.defended_at_ms = now_ms;
        send(port, make_announcement(ports_[port].side_of(ip), ip));
        ++counters_.announcements;
        output_.conflicts.push_back({port, ip, other});
    }
    return true;
}

void Neighbours::answer(std::uint16_t port,
                        const IpAddress& own,
                        const NeighbourMessage& request,
                        std::uint64_t now_ms) {
    if (!ports_[port].replies.take(static_cast<std::uint32_t>(now_ms))) {
        ++counters_.replies_suppressed;
        return;
    }
    send(port, make_reply(ports_[port].side_of(own), own, request));
    ++counters_.replies;
}

}  // namespace posthaste::controlplane
