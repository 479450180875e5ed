// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/crowd/hosts.h"

#include <algorithm>

#include "routing/base/big_endian.h"
#include "routing/frame/outer_layout.h"

namespace posthaste::tools::crowd {

namespace {

namespace outer = routing::outer;
using routing::Be16;
using routing::Be32;

constexpr std::uint32_t kHostsMax = 50'000;
constexpr std::uint32_t kAgentsOfHost = 20;
constexpr std::uint32_t kRouterAddress = 0x0a01'0001;
constexpr std::uint32_t kFirstAddress = 0x0a01'0100;
constexpr std::uint32_t kFirstUdpPort = 20'000;
constexpr routing::Mac kRouterMac{{2, 0, 0, 0, 0, 1}};
constexpr std::size_t kUdpAt = outer::kEthernetBytes + outer::kIpv4Bytes;
constexpr std::size_t kDatagramAt = kUdpAt + outer::kUdpBytes;
constexpr std::size_t kEthernetBytesMin = 60;
static_assert(kDatagramAt + kDatagramBytesMax <= MemifLink::kFrameBytesMax);

// RFC 826.
struct Arp {
    static constexpr std::uint16_t kRequest = 1, kReply = 2;

    std::array<std::uint8_t, 6> kinds;  // of hardware and protocol, with their lengths
    Be16 operation;
    routing::Mac sender_mac;
    Be32 sender;
    routing::Mac target_mac;
    Be32 target;
};

static_assert(sizeof(Arp) == outer::kArpBytes);

routing::Mac mac_of(Be32 address) {
    return {{2, 1, address.bytes[0], address.bytes[1], address.bytes[2], address.bytes[3]}};
}

void write_ethernet(FrameBytes frame, routing::Mac to, Be32 host, std::uint16_t ethertype) {
    outer::store(frame.data(), to);
    outer::store(&frame[outer::kMacSource], mac_of(host));
    outer::store_be16(&frame[outer::kEthertype], ethertype);
}

}  // namespace

Hosts::Hosts(MemifLink& link, std::uint32_t agents)
    : link_(link),
      agents_(agents),
      count_(std::min(kHostsMax, (agents + kAgentsOfHost - 1) / kAgentsOfHost)) {}

Room Hosts::room() {
    frame_ = link_.room();
    return frame_.empty() ? Room{} : frame_.subspan(kDatagramAt, kDatagramBytesMax);
}

void Hosts::send(std::uint32_t agent, std::size_t bytes) {
    const Be32 host = kFirstAddress + agent % count_;
    const auto udp_bytes = static_cast<std::uint16_t>(outer::kUdpBytes + bytes);
    std::uint8_t* const ip = &frame_[outer::kEthernetBytes];
    std::uint8_t* const udp = &frame_[kUdpAt];
    write_ethernet(frame_, kRouterMac, host, outer::kEthertypeIpv4);
    outer::write_ipv4(ip, host.bytes.data(), Be32(kRouterAddress).bytes.data(), udp_bytes);
    outer::store_be16(udp + outer::kUdpSource, kFirstUdpPort + agent / count_);
    outer::store_be16(udp + outer::kUdpDestination, routing::kUdpPortDefault);
    outer::store_be16(udp + outer::kUdpLength, udp_bytes);
    outer::store_be16(udp + outer::kUdpChecksum, 0);
    const std::uint64_t sum = outer::address_pair_sum(ip, routing::Family::ipv4) +
                              outer::pseudo_tail_sum(udp_bytes) + outer::memory_sum(udp, udp_bytes);
    outer::store(udp + outer::kUdpChecksum, outer::udp_checksum_of(sum));
    link_.send(kDatagramAt + bytes);
}

std::optional<Arrival> Hosts::take(FrameBytes frame) {
    if (frame.size() < kDatagramAt) {
        return std::nullopt;
    }
    const std::uint16_t ethertype = outer::load_be16(&frame[outer::kEthertype]);
    if (ethertype == outer::kEthertypeArp) {
        answer_arp(frame);
    }
    if (ethertype != outer::kEthertypeIpv4 ||
        frame.size() < kDatagramAt + routing::kHeaderBytesMin) {
        return std::nullopt;
    }
    const auto* const header = reinterpret_cast<const routing::WireHeader*>(&frame[kDatagramAt]);
    const std::size_t payload_at = kDatagramAt + header->header_bytes();
    const std::uint32_t host =
        routing::read_u32(frame, outer::kEthernetBytes + outer::kIpv4Destination) - kFirstAddress;
    const std::uint32_t socket =
        routing::read_u16(frame, kUdpAt + outer::kUdpDestination) - kFirstUdpPort;
    const std::uint64_t agent = std::uint64_t{socket} * count_ + host;
    if (header->magic != routing::kMagic || payload_at + header->payload_length > frame.size() ||
        host >= count_ || agent >= agents_) {
        return std::nullopt;
    }
    return Arrival{static_cast<std::uint32_t>(agent),
                   header,
                   frame.subspan(payload_at, header->payload_length)};
}

void Hosts::answer_arp(FrameBytes request) {
    const auto& asked = *reinterpret_cast<const Arp*>(&request[outer::kEthernetBytes]);
    if (asked.operation != Arp::kRequest || asked.target - kFirstAddress >= count_) {
        return;
    }
    const FrameBytes reply = link_.room();
    if (reply.empty()) {
        return;
    }
    std::ranges::fill(reply.first(kEthernetBytesMin), 0);
    write_ethernet(reply, asked.sender_mac, asked.target, outer::kEthertypeArp);
    outer::store(&reply[outer::kEthernetBytes],
                 Arp{.kinds = asked.kinds,
                     .operation = Arp::kReply,
                     .sender_mac = mac_of(asked.target),
                     .sender = asked.target,
                     .target_mac = asked.sender_mac,
                     .target = asked.sender});
    link_.send(kEthernetBytesMin);
}

}  // namespace posthaste::tools::crowd
