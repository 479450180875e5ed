// SPDX-License-Identifier: BSD-3-Clause
// Train: a GSO batch, which is a series of UDP datagrams that the kernel carries as one long frame.
// Splits it into segments.
//
// A GSO batch has one Ethernet, IP and UDP header, with the total length. All segments but the last
// have the same length, which the first Posthaste header gives. Runs on the lcore.
#pragma once

#include <cstdint>
#include <span>

#include "routing/frame/frame.h"

namespace posthaste::dataplane {

class Train {
  public:
    // The longest frame that can be a GSO batch: Ethernet, IPv6, and the largest UDP length.
    static constexpr std::uint32_t kBytesMax = 14 + 40 + 0xffff;

    Train() = default;  // has no segments

    // Parses a frame without a VLAN tag. `head` holds the first bytes of the frame, and
    // `frame_bytes` is its full length. The result has no segments if the frame is not a GSO batch.
    [[nodiscard]] static Train of(std::span<const std::uint8_t> head,
                                  std::uint32_t frame_bytes) noexcept;

    [[nodiscard]] bool has_segments() const noexcept { return next_ < end_; }

    // Omits the segments that do not lie entirely within the frame's first `bytes`, and returns
    // their number. Call it before cut().
    [[nodiscard]] std::uint32_t limit_to(std::uint32_t bytes) noexcept;

    // Writes the next segment of `frame` as a frame of its own, with a partial UDP checksum, and
    // returns its length. A segment that `out` cannot hold is truncated; its headers must fit.
    [[nodiscard]] std::uint32_t cut(const std::uint8_t* frame,
                                    std::span<std::uint8_t> out) noexcept;

  private:
    [[nodiscard]] bool has_second_message(std::span<const std::uint8_t> frame) const noexcept;

    routing::Family family_ = routing::Family::ipv4;
    std::uint32_t headers_ = 0;  // bytes of Ethernet, IP and UDP headers
    std::uint32_t segment_ = 0;  // bytes of UDP payload in each segment but the last
    std::uint32_t next_ = 0;     // frame offset of the next segment
    std::uint32_t end_ = 0;
};

}  // namespace posthaste::dataplane
