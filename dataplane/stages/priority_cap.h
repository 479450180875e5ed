// SPDX-License-Identifier: BSD-3-Clause
// Lowers the priority of messages to the cap of their sender's tenant. Runs on the lcore.
#pragma once

#include <array>
#include <cstdint>

#include "dataplane/burst/burst.h"
#include "dataplane/burst/forwarding_state.h"

namespace posthaste::dataplane {

// The priority caps of this router's own agents. Other senders were capped by their routers.
struct SenderCaps {
    struct Exceeded {
        LaneMask lanes;
        std::array<std::uint8_t, kBurstMax> cap{};  // valid for `lanes`
    };

    // Returns the messages among `lanes` whose priority is above their sender's cap. Does not
    // verify the source id.
    [[nodiscard]] Exceeded exceeded_by(
        LaneMask lanes,
        const std::array<const routing::WireHeader*, kBurstMax>& headers) const noexcept;

    const routing::PriorityCaps& caps;
    const routing::Fib& fib;
};

[[nodiscard]] inline bool caps_priorities(const ForwardingState& forwarding,
                                          std::uint16_t ingress) noexcept {
    return forwarding.priority_caps.any() && forwarding.ports[ingress].role == Role::edge;
}

// Sets the priority, and updates the checksum in the UDP header that precedes `message`. An
// authentication tag covers the priority, so the tag cannot be verified afterwards.
void set_priority_level(std::uint8_t* message, std::uint8_t level) noexcept;

// Calls set_priority_level() for the messages that are above their cap.
void lower_priorities(LaneMask lanes,
                      const std::array<std::uint8_t*, kBurstMax>& messages,
                      const SenderCaps& senders) noexcept;

// The pipeline stage. Runs after check_tags().
void cap_priorities(Burst& burst, const SenderCaps& senders) noexcept;

}  // namespace posthaste::dataplane
