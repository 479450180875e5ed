// SPDX-License-Identifier: BSD-3-Clause
// FrameFilter: which frames a trace or a capture takes. It reads frames that nobody has checked.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "routing/frame/drop.h"
#include "routing/frame/message.h"

namespace posthaste::dataplane {

// The bytes of a frame from its Posthaste header on, 64 at least. Empty: it has no such header.
// Checks no address and no checksum, so that frames with such faults are found by their agent.
[[nodiscard]] std::span<const std::uint8_t> find_message(
    std::span<const std::uint8_t> frame) noexcept;

// A frame must meet all conditions.
struct FrameFilter {
    std::optional<routing::AgentId> agent{};       // source or destination
    std::optional<routing::AgentId> capability{};  // destination
    std::optional<std::uint16_t> port{};
    std::optional<routing::Drop> drop{};  // only dropped frames; Drop::none: for any reason
    bool flagged = false;                 // only frames with the trace flag
    bool path_tests = true;               // false: no path tests and path replies

    [[nodiscard]] bool matches_port(std::uint16_t index) const noexcept {
        return !port || *port == index;
    }

    // Drop::none: the frame was not dropped.
    [[nodiscard]] bool matches_reason(routing::Drop reason) const noexcept {
        return !drop ||
               (reason != routing::Drop::none && (*drop == routing::Drop::none || *drop == reason));
    }

    [[nodiscard]] bool matches_bytes(std::span<const std::uint8_t> frame) const noexcept;
};

}  // namespace posthaste::dataplane
