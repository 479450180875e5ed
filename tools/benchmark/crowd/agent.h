// SPDX-License-Identifier: BSD-3-Clause
// One agent of a crowd: what `struct registration` of the C client holds, for one router.
#pragma once

#include <array>
#include <cstdint>

#include "routing/base/agent_id.h"
#include "routing/frame/message.h"
#include "tools/benchmark/crowd/pace.h"

namespace posthaste::tools::crowd {

enum class State : std::uint8_t { absent, starting, registered, lost };
enum class Tags : std::uint8_t { nothing, heartbeats, all };

using TagKey = std::array<std::uint8_t, 16>;
inline constexpr routing::Type kNoRequest{};

// What a heartbeat needs. It fills two cache lines.
struct alignas(64) Agent {
    routing::AgentId id;
    TagKey session_key{};
    std::uint64_t conversation = 0;
    std::uint64_t number = 0;  // message id of the last request
    std::uint64_t next_at = kNever;
    Pace pace{};
    std::uint32_t life = 0;
    // The last marks after which it got an ack, and sent a register.
    std::uint16_t served_mark = 0;
    std::uint16_t disturbed_mark = 0;
    State state = State::absent;
    routing::Type asked = kNoRequest;
    Tags tags = Tags::nothing;
    Tags offered_tags = Tags::nothing;  // by the cookie of the present request
    std::uint8_t tries = 0;
    std::uint8_t cookies = 0;
    std::uint8_t delays = 0;
    bool proven = false;    // the Proof fits the present request
    bool settled = false;   // it has its ack, and has asked for nothing but heartbeats since
    bool replaced = false;  // another agent takes its place when it has left
    bool awaited = false;   // a resize waits for it

    [[nodiscard]] bool has_cookie() const { return offered_tags != Tags::nothing; }
};

static_assert(sizeof(Agent) == 128);

// What only registers and deregisters need.
struct Proof {
    std::array<std::uint8_t, 24> cookie{};
    TagKey offered_key{};
    std::array<std::uint8_t, 16> token_tag{};
    std::array<std::uint8_t, 32> signature_end{};
    std::uint64_t booked_at = 0;  // the router wants no register before
};

}  // namespace posthaste::tools::crowd
