// SPDX-License-Identifier: BSD-3-Clause
// FrameFilter: selects the frames for a trace or a capture. It must cope with unvalidated frames.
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

// Returns the frame from its Posthaste header on, at least 64 bytes; empty if it has no such
// header. Checks no address or checksum, so that a filter by agent also finds faulty frames.
[[nodiscard]] std::span<const std::uint8_t> find_message(
    std::span<const std::uint8_t> frame) noexcept;

// Returns the TLVs in the header of a message from find_message(), cut off at the frame's end.
[[nodiscard]] std::span<const std::uint8_t> header_tlvs(
    std::span<const std::uint8_t> message) noexcept;

// A frame matches if it meets all conditions that are set.
struct FrameFilter {
    std::optional<routing::AgentId> agent{};       // matches the source or destination id
    std::optional<routing::AgentId> capability{};  // matches the destination id
    // The name of `capability`, zero-terminated. It is needed to match frames addressed to a
    // provider's agent id, which carry the capability's name in a TLV.
    std::array<char, routing::kCapabilityNameMax + 1> capability_name{};
    std::optional<std::uint16_t> port{};
    std::optional<routing::Drop> drop{};  // only dropped frames; Drop::none: for any reason
    // If `drop` is Drop::none: only the drop reasons that produce this error code.
    routing::ErrorCode error = routing::ErrorCode::none;
    bool flagged = false;    // only frames with the trace flag
    bool path_tests = true;  // false: excludes path tests between routers, and their replies

    // Sets `capability` and `capability_name`. The name must be valid.
    void set_capability(std::string_view name) noexcept;

    [[nodiscard]] bool matches_port(std::uint16_t index) const noexcept {
        return !port || *port == index;
    }

    // `reason` is Drop::none for a frame that was not dropped.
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
