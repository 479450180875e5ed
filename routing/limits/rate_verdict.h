// SPDX-License-Identifier: BSD-3-Clause
// RateVerdict: what the rate limits have decided about one frame. A plain value.
#pragma once

#include <cstdint>

namespace posthaste::routing {

// Whose frames a limit adds up.
enum class RateScope : std::uint8_t { agent_of_port, agent_of_tenant, tenant };

enum class RateMeasure : std::uint8_t { messages, bytes };

// Names one limit, together with the ingress port.
struct RateLimitName {
    RateScope scope;
    RateMeasure measure;
    std::uint16_t tenant;  // the sender's, as in its Fib entry
};

enum class RateOutcome : std::uint8_t {
    passed,
    counted,  // it passes, because the limit that it exceeds is not enforced
    dropped,
    answered,  // dropped, and its sender gets the error
};

struct RateVerdict {
    RateOutcome outcome;
    RateLimitName limit;    // unless it has passed
    std::uint32_t wait_ms;  // if answered

    [[nodiscard]] bool is_refusal() const noexcept { return outcome >= RateOutcome::dropped; }
};

}  // namespace posthaste::routing
