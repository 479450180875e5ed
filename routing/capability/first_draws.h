// SPDX-License-Identifier: BSD-3-Clause
// FirstDraws: the rows of a ProviderRun that the strategies other than sticky try first for a new
// conversation. If these providers are available, the strategy looks at no others.
#pragma once

#include <cstdint>

#include "routing/capability/provider_run.h"

namespace posthaste::routing {

// The random value of a choice; the arguments are as in Ask. It depends only on the conversation,
// so a router draws the same for all of its frames. The factor makes the draws of successive
// routers independent of each other and of ~key.
[[nodiscard]] inline std::uint64_t draw_of(std::uint64_t key, unsigned chosen_before) noexcept {
    return key ^ chosen_before * 0xd6e8feb86659fd93;
}

[[nodiscard]] inline std::uint32_t drawn_index(std::uint64_t draw, std::uint32_t size) noexcept {
    return scaled(static_cast<std::uint32_t>(mix(draw) >> 32), size);
}

// The functions need a running provider.
struct FirstDraws {
    ProviderPool running;
    ProviderPool preferred;                // those of the highest priority
    const AliasColumn* weights = nullptr;  // null: all are equal

    [[nodiscard]] std::uint32_t first(Strategy strategy, std::uint64_t draw) const noexcept {
        const ProviderPool& pool = strategy == Strategy::priority ? preferred : running;
        return draw_row(pool, strategy == Strategy::weighted ? weights : nullptr, mix(draw));
    }

    // The row whose load least_loaded compares with that of the first; the same if it is alone.
    [[nodiscard]] std::uint32_t second(std::uint64_t draw) const noexcept {
        const std::uint32_t last = running.size() - 1;
        const std::uint32_t index = drawn_index(~draw, last);
        return running.at(index == drawn_index(draw, running.size()) ? last : index);
    }
};

}  // namespace posthaste::routing
