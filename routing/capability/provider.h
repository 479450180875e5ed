// SPDX-License-Identifier: BSD-3-Clause
// Provider: an agent that provides a capability. Strategy: how one of them is chosen.
#pragma once

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

#include "routing/base/agent_id.h"
#include "routing/frame/message.h"
#include "routing/lookup/load_table.h"
#include "routing/lookup/router_mask.h"

namespace posthaste::routing {

inline constexpr std::uint16_t kProviderPriorityMax = 1'000;
inline constexpr std::uint16_t kProviderPriorityDefault = 50;
inline constexpr std::uint16_t kProviderWeightMax = 1'000;  // at least 1
inline constexpr std::uint16_t kProviderWeightDefault = 100;

// In the high nibble of the header's addressing byte.
enum class Strategy : std::uint8_t { sticky = 0, priority = 1, weighted = 2, least_loaded = 3 };

inline constexpr std::array<std::string_view, kStrategyMax + 1U> kStrategyNames = {
    "sticky", "priority", "weighted", "least-loaded"};

struct alignas(32) Provider {
    AgentId agent;
    std::uint32_t agent_slot = 0;  // of its Fib entry; gives access to the entry and to the load
    std::uint16_t router = kNoRouter;  // kNoRouter: attached to this router
    std::uint16_t priority = kProviderPriorityDefault;
    std::uint16_t weight = kProviderWeightDefault;
    AgentState state = AgentState::running;
    std::uint16_t tenant = 0;  // as in its Fib entry

    [[nodiscard]] bool local() const noexcept { return router == kNoRouter; }

    // Whether it may get a conversation that this agent begins.
    [[nodiscard]] bool takes_new(const AgentId& sender, const RouterMask& routers) const noexcept {
        return state == AgentState::running && !routers.out(router) && agent != sender;
    }

    [[nodiscard]] bool is_silent(const LoadTable& loads) const noexcept {
        return state == AgentState::draining && loads.get(agent_slot) == kSilentLoad;
    }

    friend bool operator==(const Provider&, const Provider&) = default;
};

static_assert(sizeof(Provider) == 32);

struct ProviderChange {
    bool remove = false;  // only the provider's agent and agent slot are used
    Provider provider;    // local, or at a router below RouterMask::kRoutersMax
};

// Eight bytes of an id as a number, so that numbers are in the order of ids.
[[nodiscard]] inline std::uint64_t id_half(const AgentId& id, std::size_t at) noexcept {
    std::uint64_t word;
    std::memcpy(&word, id.bytes.data() + at, sizeof word);
    return std::byteswap(word);
}

// As AgentId's own operator, which calls memcmp().
[[nodiscard]] inline bool has_lower_id(const Provider& a, const Provider& b) noexcept {
    const std::size_t at = id_half(a.agent, 0) != id_half(b.agent, 0) ? 0 : 8;
    return id_half(a.agent, at) < id_half(b.agent, at);
}

[[nodiscard]] inline std::uint32_t rank_in_set(const Provider& provider) noexcept {
    return (provider.local() ? 0U : 1U) << 31 | static_cast<std::uint32_t>(provider.state) << 16 |
           (0xffffU - provider.priority);
}

// The order of a set: local before remote; then running, draining, stopped; then by falling
// priority; then by id.
[[nodiscard]] inline bool is_listed_before(const Provider& a, const Provider& b) noexcept {
    const std::uint32_t rank_a = rank_in_set(a);
    const std::uint32_t rank_b = rank_in_set(b);
    return rank_a != rank_b ? rank_a < rank_b : has_lower_id(a, b);
}

}  // namespace posthaste::routing
