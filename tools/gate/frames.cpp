// SPDX-License-Identifier: BSD-3-Clause
#include "tools/gate/frames.h"

#include <algorithm>
#include <cstring>

#include "routing/frame/answer_flags.h"

namespace posthaste::gate {

namespace {

// Completes the header, and appends a payload of zeros.
std::vector<std::uint8_t> control_frame(routing::Type type,
                                        routing::WireHeader header,
                                        std::size_t payload_bytes) {
    header.magic = routing::kMagic;
    header.version_length = routing::kVersion << 4 | routing::kHeaderBytesMin / 16;
    header.type = static_cast<std::uint8_t>(type);
    header.priority = 5 << 4;
    header.hop_limit = routing::kHopLimitDefault;
    header.payload_length = static_cast<std::uint16_t>(payload_bytes);
    std::vector<std::uint8_t> frame(sizeof header + payload_bytes);
    std::memcpy(frame.data(), &header, sizeof header);
    return frame;
}

}  // namespace

bool is_frame(FrameBytes bytes) {
    return bytes.size() >= routing::kHeaderBytesMin && header_of(bytes).magic == routing::kMagic &&
           header_of(bytes).header_bytes() >= routing::kHeaderBytesMin &&
           length_of(bytes) == bytes.size();
}

FrameBytes in_payload(FrameBytes frame, routing::Tlv type) {
    for (routing::TlvReader tlvs(frame.subspan(header_of(frame).header_bytes())); tlvs.next();) {
        if (tlvs.type() == static_cast<std::uint8_t>(type)) {
            return tlvs.value();
        }
    }
    return {};
}

std::chrono::milliseconds lease_in(FrameBytes frame) {
    const FrameBytes value = in_payload(frame, routing::Tlv::lease_ms);
    return std::chrono::milliseconds(
        value.size() == 4 ? std::uint32_t{*reinterpret_cast<const routing::Be32*>(value.data())}
                          : 0);
}

bool says_draining(FrameBytes frame) {
    if (type_of(frame) == routing::Type::error) {
        return is_error(frame, routing::ErrorCode::draining);
    }
    const FrameBytes state = in_payload(frame, routing::Tlv::agent_state);
    return state.size() == 1 && routing::AgentState{state[0]} == routing::AgentState::draining;
}

std::vector<std::uint8_t> make_hello(const routing::AgentId& source, std::uint16_t flags) {
    constexpr std::size_t kPaddingBytes = 80;  // no response is longer than its request
    routing::WireHeader header{};
    header.flags = flags;
    header.destination = routing::kRouterId;
    header.source = source;
    return control_frame(routing::Type::hello, header, kPaddingBytes);
}

std::vector<std::uint8_t> make_error(FrameBytes request,
                                     routing::ErrorCode code,
                                     std::string_view text) {
    const routing::WireHeader& asked = header_of(request);
    routing::WireHeader header{};
    header.performative = static_cast<std::uint8_t>(code);
    header.flags = routing::flags_of_answer(asked.flags, routing::Type::error, 0);
    header.destination = asked.source;
    header.source = routing::kRouterId;
    header.conversation = asked.conversation;
    header.message = asked.message;
    const std::array<std::uint8_t, 3> head = {static_cast<std::uint8_t>(routing::Tlv::error),
                                              static_cast<std::uint8_t>(1 + text.size()),
                                              header.performative};
    std::vector<std::uint8_t> frame =
        control_frame(routing::Type::error, header, head.size() + text.size());
    std::ranges::copy(text, std::ranges::copy(head, &frame[sizeof header]).out);
    return frame;
}

}  // namespace posthaste::gate
