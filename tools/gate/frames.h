// SPDX-License-Identifier: BSD-3-Clause
// The fields that the gate reads in complete frames, and the frames that it creates. Pure.
#pragma once

#include <chrono>
#include <span>
#include <string_view>
#include <vector>

#include "routing/frame/message.h"

namespace posthaste::gate {

using FrameBytes = std::span<const std::uint8_t>;

[[nodiscard]] inline const routing::WireHeader& header_of(FrameBytes frame) {
    return *reinterpret_cast<const routing::WireHeader*>(frame.data());
}

[[nodiscard]] inline routing::Type type_of(FrameBytes frame) {
    return static_cast<routing::Type>(header_of(frame).type);
}

// As its header says.
[[nodiscard]] inline std::size_t length_of(FrameBytes frame) {
    return header_of(frame).header_bytes() + header_of(frame).payload_length;
}

[[nodiscard]] inline bool acknowledges(FrameBytes frame, routing::Type request) {
    return type_of(frame) == routing::Type::ack &&
           routing::Type{header_of(frame).performative} == request;
}

[[nodiscard]] inline bool is_error(FrameBytes frame, routing::ErrorCode code) {
    return type_of(frame) == routing::Type::error &&
           routing::ErrorCode{header_of(frame).performative} == code;
}

// Replaces the flags of `mask` with those of `values`.
inline void set_flags(std::span<std::uint8_t> frame, unsigned mask, unsigned values) {
    auto& header = *reinterpret_cast<routing::WireHeader*>(frame.data());
    header.flags = static_cast<std::uint16_t>((header.flags & ~mask) | values);
}

// Whether these bytes are exactly one frame.
[[nodiscard]] bool is_frame(FrameBytes bytes);
// The value of the first such TLV. Its data() is null if there is none.
[[nodiscard]] FrameBytes in_payload(FrameBytes frame, routing::Tlv type);
// Zero: the frame names no lease.
[[nodiscard]] std::chrono::milliseconds lease_in(FrameBytes frame);
// Whether this response to a hello says that the router is shutting down.
[[nodiscard]] bool says_draining(FrameBytes frame);

[[nodiscard]] std::vector<std::uint8_t> make_hello(const routing::AgentId& source,
                                                   std::uint16_t flags);
// The error that a router would return for the request. `text` has at most 254 bytes.
[[nodiscard]] std::vector<std::uint8_t> make_error(FrameBytes request,
                                                   routing::ErrorCode code,
                                                   std::string_view text);

}  // namespace posthaste::gate
