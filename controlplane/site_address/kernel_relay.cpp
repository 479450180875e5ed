// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/site_address/kernel_relay.h"

#include <unistd.h>

#include <array>

#include "controlplane/config/port_addresses.h"
#include "controlplane/core/punted_frame.h"

namespace posthaste::controlplane {

namespace {

constexpr unsigned kKernelPacketsPerCycle = 16;  // of each interface

// Whether `own` is a link address of the port, and `other` a host on its link.
bool is_within_link(const PortConfig& port,
                    const routing::IpAddress& own,
                    const routing::IpAddress& other) {
    return std::ranges::count(link_addresses(port), own, &routing::Prefix::address) > 0 &&
           is_on_link(port, other) && !is_own(port, other);
}

void count_packet(KernelRelay::Direction& way, const KernelPacket& packet, std::uint64_t now_ms) {
    ++way.packets;
    if (shows_bgp_session(packet)) {
        way.session_ms = now_ms;
    }
}

}  // namespace

bool KernelRelay::receive(const dataplane::Punted& punted, std::uint64_t now_ms) {
    const int fd = parts_.kernel.fd(punted.ingress);
    const auto packet = fd < 0 ? std::nullopt : kernel_packet_in(first_segment(punted.frame));
    if (!packet) {
        return false;
    }
    if (!is_within_link(parts_.config.ports[punted.ingress], packet->destination, packet->source)) {
        parts_.io.finish(punted, routing::Drop::wrong_address);
        return true;
    }
    if (parts_.publisher.state().ports[punted.ingress].rules.partial_checksums) {
        complete_checksum(*packet);
    }
    const bool written = write(fd, packet->bytes.data(), packet->bytes.size()) > 0;
    if (written) {
        count_packet(traffic_[punted.ingress].to_kernel, *packet, now_ms);
        traffic_[punted.ingress].sessions.note(*packet, false, now_ms);
    }
    parts_.io.finish(punted, written ? routing::Drop::none : routing::Drop::port_down);
    return true;
}

bool KernelRelay::send(std::uint64_t now_ms) {
    bool more = false;
    std::array<std::uint8_t, kMtuMax> buffer;
    for (std::size_t port = 0; port < traffic_.size(); ++port) {
        const int fd = parts_.kernel.fd(port);
        for (unsigned count = 1; fd >= 0 && count <= kKernelPacketsPerCycle; ++count) {
            const ssize_t bytes = read(fd, buffer.data(), buffer.size());
            if (bytes <= 0) {
                break;
            }
            send_packet(static_cast<std::uint16_t>(port),
                        std::span(buffer).first(static_cast<std::size_t>(bytes)),
                        now_ms);
            more = more || count == kKernelPacketsPerCycle;
        }
    }
    return more;
}

// A packet to a host whose MAC address is not known yet is dropped. TCP and BFD repeat it.
void KernelRelay::send_packet(std::uint16_t port,
                              std::span<std::uint8_t> bytes,
                              std::uint64_t now_ms) {
    const dataplane::PortView& view = parts_.publisher.state().ports[port];
    const auto packet = kernel_packet(bytes);
    if (!packet || !view.up ||
        !is_within_link(parts_.config.ports[port], packet->source, packet->destination)) {
        return;
    }
    if (const auto mac = parts_.neighbours.resolve(port, packet->destination, now_ms)) {
        parts_.io.originate(port, frame_of(*packet, {view.rules.mac, view.rules.vlan}, *mac));
        count_packet(traffic_[port].from_kernel, *packet, now_ms);
        traffic_[port].sessions.note(*packet, true, now_ms);
    }
}

}  // namespace posthaste::controlplane
