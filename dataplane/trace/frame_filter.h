// SPDX-License-Identifier: BSD-3-Clause
// FrameFilter: which frames a trace or a capture takes. It reads frames that nobody has checked.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include "routing/capability/capability_name.h"
#include "routing/frame/drop.h"
#include "routing/frame/message.h"

namespace posthaste::dataplane {

// The bytes of a frame from its Posthaste header on, 64 at least. Empty: it has no such header.
// Checks no address and no checksum, so that frames with such faults are found by their agent.
[[nodiscard]] std::span<const std::uint8_t> find_message(
    std::span<const std::uint8_t> frame) noexcept;

// The header's TLVs of a message that find_message() has found, as far as the frame has them.
[[nodiscard]] std::span<const std::uint8_t> header_tlvs(
    std::span<const std::uint8_t> message) noexcept;

// A frame must meet all conditions.
struct FrameFilter {
    std::optional<routing::AgentId> agent{};       // source or destination
    std::optional<routing::AgentId> capability{};  // destination
    // The name of `capability`, with zeros behind it. Frames to a provider's id have it in a TLV.
    std::array<char, routing::kCapabilityNameMax + 1> capability_name{};
    std::optional<std::uint16_t> port{};
    std::optional<routing::Drop> drop{};  // only dropped frames; Drop::none: for any reason
    // With Drop::none: only the reasons for which the sender gets this error.
    routing::ErrorCode error = routing::ErrorCode::none;
    bool flagged = false;    // only frames with the trace flag
    bool path_tests = true;  // false: no path tests and path replies

    // Sets `capability` and `capability_name`. The name must be valid.
    void set_capability(std::string_view name) noexcept;

    [[nodiscard]] bool matches_port(std::uint16_t index) const noexcept {
        return !port || *port == index;
    }

    // Drop::none: the frame was not dropped.
    [[nodiscard]] bool matches_reason(routing::Drop reason) const noexcept {
        if (!drop || reason == routing::Drop::none) {
            return !drop;
        }
        if (error != routing::ErrorCode::none) {
            return routing::error_of(reason) == error;
        }
        return *drop == routing::Drop::none || *drop == reason;
    }

    [[nodiscard]] bool matches_bytes(std::span<const std::uint8_t> frame) const noexcept;
};

}  // namespace posthaste::dataplane
