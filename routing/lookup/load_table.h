// SPDX-License-Identifier: BSD-3-Clause
// LoadTable: the load that each agent reports, indexed by the agent slot of its Fib entry.
//
// Written by the lcore that receives the agent's heartbeat (local agents) or by the control thread
// (remote agents). Read by lcores that choose a provider. Each agent slot is atomic; the last
// writer wins. The Fib owns the memory.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <optional>
#include <span>

#include "routing/base/big_endian.h"

namespace posthaste::routing {

inline constexpr std::uint16_t kLoadMax = 1'000;  // per mille

struct Load {
    std::uint16_t per_mille = 0;    // of the agent's capacity; at most kLoadMax
    std::uint16_t queue_depth = 0;  // waiting messages; 65535: that many or more

    friend bool operator==(const Load&, const Load&) = default;
};

// A router gives a provider whose heartbeats are missing this load, and the state draining. So
// routers of all releases pass it over, and claims need no further field.
inline constexpr Load kSilentLoad{kLoadMax, 0xfffe};

// Parses a load TLV: 16 bits load per mille, 32 bits queue depth. nullopt if it is malformed.
[[nodiscard]] inline std::optional<Load> load_from_tlv(
    std::span<const std::uint8_t> value) noexcept {
    if (value.size() != 6) {
        return std::nullopt;
    }
    const auto per_mille = read_u16(value, 0);
    const std::uint32_t queue = read_u32(value, 2);
    if (per_mille > kLoadMax) {
        return std::nullopt;
    }
    return Load{per_mille, static_cast<std::uint16_t>(std::min(queue, std::uint32_t{0xffff}))};
}

class LoadTable {
  public:
    LoadTable() = default;

    LoadTable(std::uint32_t* agent_slots, std::uint32_t count) noexcept
        : slots_(agent_slots), count_(count) {}

    // `agent_slot` must be below `count` in set().
    void set(std::uint32_t agent_slot, Load load) noexcept {
        const std::uint32_t value =
            std::uint32_t{std::min(load.per_mille, kLoadMax)} << 16 | load.queue_depth;
        std::atomic_ref<std::uint32_t> held(slots_[agent_slot]);
        if (held.load(std::memory_order_relaxed) != value) {
            held.store(value, std::memory_order_relaxed);
        }
    }

    [[nodiscard]] Load get(std::uint32_t agent_slot) const noexcept {
        const std::uint32_t value = rank(agent_slot);
        return {static_cast<std::uint16_t>(value >> 16), static_cast<std::uint16_t>(value)};
    }

    // Sort key: a higher value is busier. Load counts first, then queue depth. Idle if there is no
    // such agent slot.
    [[nodiscard]] std::uint32_t rank(std::uint32_t agent_slot) const noexcept {
        return agent_slot >= count_ ? 0
                                    : std::atomic_ref<std::uint32_t>(slots_[agent_slot])
                                          .load(std::memory_order_relaxed);
    }

  private:
    std::uint32_t* slots_ = nullptr;
    std::uint32_t count_ = 0;
};

}  // namespace posthaste::routing
