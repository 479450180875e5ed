// SPDX-License-Identifier: BSD-3-Clause
// FrameBuilder: writes a whole frame, field by field.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "controlplane/neighbours/neighbour_frames.h"
#include "controlplane/neighbours/neighbour_wire.h"
#include "routing/frame/frame.h"

namespace posthaste::controlplane::wire {

// Appends fields to a frame. The size is known in advance, so memory is allocated once.
class FrameBuilder {
  public:
    FrameBuilder(const LinkSide& link,
                 const routing::Mac& to,
                 std::uint16_t ethertype,
                 std::size_t bytes) {
        frame_.reserve(std::max(kFrameBytesMin, kEthernetBytes + 4 + bytes));
        put(to.bytes);
        put(link.mac.bytes);
        if (link.vlan != 0) {
            put_u16(kTypeVlan);
            put_u16(link.vlan);
        }
        put_u16(ethertype);
    }

    void put(Bytes bytes) { frame_.insert(frame_.end(), bytes.begin(), bytes.end()); }

    void put_u8(std::uint8_t value) { frame_.push_back(value); }

    void put_u16(std::size_t value) {
        frame_.push_back(static_cast<std::uint8_t>(value >> 8));
        frame_.push_back(static_cast<std::uint8_t>(value));
    }

    void put_zeros(std::size_t count) { frame_.insert(frame_.end(), count, 0); }

    [[nodiscard]] std::size_t size() const noexcept { return frame_.size(); }

    // Writes the checksum of all bytes from `from` on at `at`. `sum` is the sum of the pseudo
    // header.
    void checksum(std::size_t from, std::size_t at, std::uint64_t sum = 0) {
        const Bytes covered = Bytes(frame_).subspan(from);
        const std::uint16_t folded = routing::fold_checksum(routing::ones_sum(covered, sum));
        frame_[at] = static_cast<std::uint8_t>(folded >> 8);
        frame_[at + 1] = static_cast<std::uint8_t>(folded);
    }

    [[nodiscard]] FrameBytes finish() {
        if (frame_.size() < kFrameBytesMin) {
            frame_.resize(kFrameBytesMin);
        }
        return std::move(frame_);
    }

  private:
    FrameBytes frame_;
};

// An IPv4 header without options.
inline void put_ipv4(FrameBuilder& frame,
                     const routing::IpAddress& source,
                     const routing::IpAddress& destination,
                     std::size_t payload_bytes,
                     std::uint8_t protocol,
                     std::uint8_t ttl = routing::kOuterHopLimit,
                     std::uint8_t traffic_class = 0) {
    const std::size_t start = frame.size();
    frame.put_u8(0x45);
    frame.put_u8(traffic_class);
    frame.put_u16(kIpv4BytesMin + payload_bytes);
    frame.put_u16(0);       // identification: never fragmented (RFC 6864)
    frame.put_u16(0x4000);  // do not fragment
    frame.put_u8(ttl);
    frame.put_u8(protocol);
    frame.put_u16(0);
    frame.put(as_bytes(source));
    frame.put(as_bytes(destination));
    frame.checksum(start, start + 10);
}

inline void put_ipv6(FrameBuilder& frame,
                     const routing::IpAddress& source,
                     const routing::IpAddress& destination,
                     std::size_t payload_bytes,
                     std::uint8_t protocol,
                     std::uint8_t hop_limit = routing::kOuterHopLimit,
                     std::uint8_t traffic_class = 0) {
    frame.put_u16(0x6000U | unsigned{traffic_class} << 4U);
    frame.put_u16(0);  // flow label
    frame.put_u16(payload_bytes);
    frame.put_u8(protocol);
    frame.put_u8(hop_limit);
    frame.put(as_bytes(source));
    frame.put(as_bytes(destination));
}

}  // namespace posthaste::controlplane::wire
