// SPDX-License-Identifier: BSD-3-Clause
// TenantBits: a set of TenantSlots in one cache line. High slots share the last bit.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>

namespace posthaste::routing {

struct alignas(64) TenantBits {
    static constexpr unsigned kBits = 512;

    [[nodiscard]] static unsigned bit_of(unsigned slot) noexcept {
        return std::min(slot, kBits - 1);
    }

    void add(unsigned slot) noexcept {
        words[bit_of(slot) / 64] |= std::uint64_t{1} << bit_of(slot) % 64;
    }

    [[nodiscard]] bool has(unsigned slot) const noexcept {
        return (words[bit_of(slot) / 64] >> bit_of(slot) % 64 & 1) != 0;
    }

    [[nodiscard]] unsigned count() const noexcept {
        unsigned sum = 0;
        for (const std::uint64_t word : words) {
            sum += static_cast<unsigned>(std::popcount(word));
        }
        return sum;
    }

    [[nodiscard]] TenantBits without(const TenantBits& other) const noexcept {
        TenantBits rest;
        for (std::size_t i = 0; i < words.size(); ++i) {
            rest.words[i] = words[i] & ~other.words[i];
        }
        return rest;
    }

    std::array<std::uint64_t, kBits / 64> words{};
};

}  // namespace posthaste::routing
