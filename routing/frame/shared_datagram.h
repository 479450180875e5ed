// SPDX-License-Identifier: BSD-3-Clause
// A shared datagram has several frames, and perhaps zeros behind them (routing/wire-format.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "routing/frame/message.h"

namespace posthaste::routing {

namespace flag {
// The sender of a register, heartbeat or path test offers to take shared datagrams.
inline constexpr std::uint16_t offers_sharing = 512;
// The sender of a heartbeat measures a short round trip, so its link has capacity for padding.
inline constexpr std::uint16_t accepts_padding = 2'048;
}  // namespace flag

// In the byte of the priority. The answer to such an offer has it on any port.
inline constexpr std::uint8_t kAnswersOffer = 2;
// The frame begins a shared datagram.
inline constexpr std::uint8_t kBeginsSharedDatagram = 4;
// The ack of a heartbeat that accepts padding.
inline constexpr std::uint8_t kConfirmsPadding = 8;

// The byte of the priority in an ack or a path reply.
[[nodiscard]] inline std::uint8_t priority_of_ack(const WireHeader& request) noexcept {
    const std::uint8_t marks =
        kAnswersOffer | ((request.flags & flag::accepts_padding) != 0 ? kConfirmsPadding : 0);
    return (request.priority & 0xf0) | ((request.flags & flag::offers_sharing) != 0 ? marks : 0);
}

// Whether the datagram is a shared one. Its mark is then removed, since no tag covers it.
[[nodiscard]] inline bool take_shared_mark(std::span<std::uint8_t> datagram) noexcept {
    if (datagram.size() < kHeaderBytesMin) {
        return false;
    }
    auto& header = *reinterpret_cast<WireHeader*>(datagram.data());
    if ((header.priority & kBeginsSharedDatagram) == 0 || header.magic != kMagic ||
        header.version() != kVersion) {
        return false;
    }
    header.priority ^= kBeginsSharedDatagram;
    return true;
}

struct FramePlace {
    std::size_t bytes = 0;
    std::size_t next = 0;  // where the next frame begins, or the datagram ends
};

// The first frame in the rest of a shared datagram. A rest without a right length counts as one
// frame, which the parser then drops.
[[nodiscard]] inline FramePlace first_frame_in(std::span<const std::uint8_t> rest) noexcept {
    if (rest.size() > kHeaderBytesMin) {
        const auto& header = *reinterpret_cast<const WireHeader*>(rest.data());
        const std::size_t bytes = header.header_bytes() + header.payload_length;
        if (header.header_bytes() >= kHeaderBytesMin && bytes < rest.size()) {
            return {bytes, rest[bytes] == 0 ? rest.size() : bytes};
        }
    }
    return {rest.size(), rest.size()};
}

}  // namespace posthaste::routing
