// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/fast_path/heartbeats.h"

#include <immintrin.h>

#include <bit>

#include "dataplane/stages/heartbeat.h"
#include "dataplane/stages/segments.h"
#include "routing/frame/answer_flags.h"
#include "routing/frame/shared_datagram.h"

namespace posthaste::dataplane {

namespace {

// Adds to the ones' complement `sum` the fixed message header, the UDP header, and the last eight
// bytes of the IP addresses.
std::uint64_t add_headers(const std::uint8_t* message, unsigned long long sum) noexcept {
    unsigned char carry = 0;
#pragma GCC unroll 10
    for (int at = -16; at < int{routing::kHeaderBytesMin}; at += 8) {
        carry = _addcarry_u64(carry, sum, routing::outer::load<std::uint64_t>(message + at), &sum);
    }
    _addcarry_u64(carry, sum, 0, &sum);
    return sum;
}

// Rewrites the IP header for a reply, swapping the addresses. Returns the ones' complement sum of
// both addresses except for their last eight bytes, which add_headers() covers.
std::uint64_t turn_ip_header(std::uint8_t* message, bool ipv6, std::uint16_t udp_bytes) noexcept {
    namespace outer = routing::outer;
    std::uint8_t* const udp = message - outer::kUdpBytes;
    if (!ipv6) {
        const auto addresses = outer::load<std::array<std::uint8_t, 8>>(udp - 8);
        std::uint8_t* const ip = udp - outer::kIpv4Bytes;
        const std::uint8_t dscp =
            outer::traffic_class_of(ip, routing::Family::ipv4) & outer::kDscpBits;
        outer::write_ipv4(ip, &addresses[4], &addresses[0], udp_bytes, dscp);
        return 0;
    }
    const auto addresses = outer::load<std::array<std::uint8_t, 32>>(udp - 32);
    std::uint8_t* const ip = udp - outer::kIpv6Bytes;
    const std::uint8_t dscp = outer::traffic_class_of(ip, routing::Family::ipv6) & outer::kDscpBits;
    outer::write_ipv6(ip, &addresses[16], &addresses[0], udp_bytes, dscp);
    const auto words = outer::load<std::array<std::uint64_t, 3>>(udp - 32);
    return outer::halves(outer::add_words(outer::add_words(words[0], words[1]), words[2]));
}

// Turns a heartbeat into its ack, with the same bytes as the slow path's answer_in_place(). `told`:
// the heartbeat interval TLV to append, or null. Returns the ack's length from `message` on.
std::uint32_t write_ack(std::uint8_t* frame,
                        std::uint8_t* message,
                        bool ipv6,
                        const IntervalTlv* told) noexcept {
    namespace outer = routing::outer;
    using routing::WireHeader;
    const auto sender = outer::load<routing::Mac>(frame + outer::kMacSource);
    outer::store(frame + outer::kMacSource, outer::load<routing::Mac>(frame));
    outer::store(frame, sender);
    const std::uint16_t payload = told == nullptr ? 0 : sizeof *told;
    const auto udp_bytes =
        static_cast<std::uint16_t>(outer::kUdpBytes + routing::kHeaderBytesMin + payload);
    std::uint64_t beside_headers = turn_ip_header(message, ipv6, udp_bytes);
    if (told != nullptr) {
        outer::store(message + routing::kHeaderBytesMin, *told);
        beside_headers += std::uint64_t{outer::load<std::uint32_t>(told->data())} +
                          outer::load<std::uint16_t>(told->data() + 4);
    }

    // The first eight bytes of the ack's header, from the magic number to the hop limit.
    constexpr std::uint64_t kStart =
        std::byteswap(std::uint64_t{routing::kMagic} << 48 |
                      std::uint64_t{routing::kVersion << 4 | routing::kHeaderBytesMin / 16} << 40 |
                      std::uint64_t(routing::Type::ack) << 32 |
                      std::uint64_t(routing::Type::heartbeat) << 24 | routing::kHopLimitDefault);
    const std::uint64_t priority =
        routing::priority_of_ack(*reinterpret_cast<const WireHeader*>(message));
    outer::store(message, kStart | priority << 8 * offsetof(WireHeader, priority));
    outer::store(message + offsetof(WireHeader, flags),
                 std::uint64_t{std::byteswap(payload)} << 16);  // flags, length, lifetime
    outer::store(message + offsetof(WireHeader, destination),
                 routing::load_128(message + offsetof(WireHeader, source)));
    outer::store(message + offsetof(WireHeader, source), routing::kRouterId);

    std::uint8_t* const udp = message - outer::kUdpBytes;
    const std::uint64_t length = std::byteswap(udp_bytes);
    outer::store(udp, std::rotl(outer::load<std::uint32_t>(udp), 16) | length << 32);
    const std::uint64_t sum =
        add_headers(message, beside_headers + outer::pseudo_tail_sum(udp_bytes));
    outer::store(udp + outer::kUdpChecksum, outer::udp_checksum_of(sum));
    return routing::kHeaderBytesMin + payload;
}

// Returns the heartbeats of draining agents. Their acks need Tlv::drained, which confirms that load
// balancing no longer selects the agent.
LaneMask from_draining_agents(const FastBurst& fast, LaneMask lanes) noexcept {
    LaneMask draining;
    for (const unsigned lane : lanes) {
        if ((fast.header(lane).flags & routing::flag::extended) != 0 &&
            fast.tables.fib.entry(fast.senders.entry[lane])->is_draining_here()) {
            draining.set(lane);
        }
    }
    return draining;
}

}  // namespace

LaneMask answer_heartbeats(FastBurst& fast, LaneMask lanes, routing::Fib& fib) noexcept {
    const bool has_room = (fast.ports_with_room >> fast.burst.ingress & 1) != 0;
    if (!has_room || fast.forwarding.has_news_for_heartbeats())
        [[unlikely]] {  // no room to send, or the acks must report the router's state
        fast.leave(lanes, has_room ? SlowReason::unavailable : SlowReason::egress);
        return {};
    }
    if (fib.has_draining_agents()) [[unlikely]] {
        fast.leave(from_draining_agents(fast, lanes), SlowReason::unavailable);
        lanes = lanes & fast.open;
    }
    Burst& burst = fast.burst;
    // Renew all leases before writing any ack. A renewal uses a locked (atomic) instruction, which
    // in a combined loop would wait for the stores of the previous ack.
    for (const unsigned lane : lanes) {
        const routing::WireHeader& header = fast.header(lane);
        const std::span payload(burst.message[lane] + header.header_bytes(),
                                std::size_t{header.payload_length});
        renew_lease(fib, fast.sender_slot[lane], header, payload, burst.now_ms);
    }
    const IntervalTlv interval = interval_tlv(fast.forwarding.heartbeat_ms);
    for (const unsigned lane : lanes) {
        rte_mbuf* const frame = burst.frame[lane];
        const bool tells = fast.forwarding.heartbeat_ms != 0 &&
                           (fast.header(lane).flags & routing::flag::extended) != 0 &&
                           fast.bytes[lane] >= routing::kHeaderBytesMin + interval.size();
        const std::uint32_t bytes = write_ack(
            bytes_of(frame), burst.message[lane], fast.ipv6.has(lane), tells ? &interval : nullptr);
        shorten(burst, lane, frame->data_len - fast.bytes[lane] + bytes);
        burst.egress[lane] = burst.ingress;
    }
    return lanes;
}

}  // namespace posthaste::dataplane
