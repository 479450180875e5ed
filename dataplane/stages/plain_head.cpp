// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/plain_head.h"

#include <cstring>

#include "dataplane/stages/rewrite.h"
#include "dataplane/stages/segments.h"
#include "routing/frame/outer_layout.h"

namespace posthaste::dataplane {

using routing::FibEntry;
using routing::outer::load;
using routing::outer::store;

namespace {

constexpr std::uint32_t kIpChecksum = 24;
constexpr std::uint32_t kIpDestination = 30;
constexpr std::uint32_t kUdpDestination = 36;
constexpr std::uint32_t kUdpChecksum = 40;
constexpr std::uint32_t kMessageAt = routing::outer_bytes(routing::Family::ipv4, false);

static_assert(PlainHead::kBytes >= kMessageAt + 16 &&
              PlainHead::kBytes <= kMessageAt + routing::kHeaderBytesMin);

}  // namespace

bool PlainHead::prepare(const Burst& burst,
                        unsigned lane,
                        const FibEntry& to,
                        const ForwardingState& forwarding) noexcept {
    const routing::FrameView& view = burst.view[lane];
    const rte_mbuf* const frame = burst.frame[lane];
    const std::uint16_t egress = to.endpoint.port;
    if (!is_simple(to) || view.family != routing::Family::ipv4 || view.message != kMessageAt ||
        frame->nb_segs != 1 || egress >= forwarding.ports.size()) {
        return false;
    }
    const PortView& port = forwarding.ports[egress];
    const routing::HeaderTemplate& usual =
        forwarding.templates[template_number(egress, routing::Family::ipv4, 0)];
    if ((forwarding.up_ports >> egress & 1) == 0 || usual.vlan_tag != 0 ||
        routing::frame_end(view) - view.message > usual.bytes_max) {
        return false;
    }
    const std::uint8_t* const bytes = rte_pktmbuf_mtod(frame, const std::uint8_t*);
    const routing::WireHeader& header = header_of(bytes, view);
    if (header.type != static_cast<std::uint8_t>(routing::Type::message)) {
        return false;
    }
    egress_ = egress;
    checksum_ = load<std::uint16_t>(bytes + kUdpChecksum) != 0;
    std::memcpy(head_.data(), bytes, kBytes);
    const auto flags = static_cast<std::uint16_t>(
        header.flags | (port.role == Role::fabric ? routing::flag::relayed : 0));
    const bool written = routing::rewrite_frame(
        head_.data(),
        std::span(head_).subspan(kMessageAt),
        static_cast<std::uint16_t>(view.header_bytes + view.payload_bytes),
        routing::read_outer(bytes, view),
        *hop_to_agent(port, to.endpoint),
        {static_cast<std::uint8_t>(header.hop_limit - 1), flags, header.lifetime_ms});
    CHECK(written);
    // RFC 1624, equation 3: ~(~checksum + ~before + after). The complement of a 32-bit value is its
    // negative modulo 0xffff.
    const std::uint64_t before = ~load<std::uint32_t>(&head_[kIpDestination]);
    ip_sum_ = before + static_cast<std::uint16_t>(~load<std::uint16_t>(&head_[kIpChecksum]));
    udp_sum_ = before + static_cast<std::uint16_t>(~load<std::uint16_t>(&head_[kUdpDestination])) +
               static_cast<std::uint16_t>(~load<std::uint16_t>(&head_[kUdpChecksum]));
    return true;
}

void PlainHead::write(std::uint8_t* frame, const FibEntry& to) const noexcept {
    const auto ip = load<std::uint32_t>(to.endpoint.ip.bytes.data());
    const std::uint16_t port = __builtin_bswap16(to.endpoint.udp_port);
    std::memcpy(frame, head_.data(), kBytes);
    store(frame, load<std::uint32_t>(to.endpoint.mac.bytes.data()));
    store(frame + 4, load<std::uint16_t>(to.endpoint.mac.bytes.data() + 4));
    store(frame + kIpChecksum, static_cast<std::uint16_t>(~routing::outer::fold(ip_sum_ + ip)));
    store(frame + kIpDestination, ip);
    store(frame + kUdpDestination, port);
    if (checksum_) {
        store(frame + kUdpChecksum, routing::outer::udp_checksum_of(udp_sum_ + ip + port));
    }
}

}  // namespace posthaste::dataplane
