// SPDX-License-Identifier: BSD-3-Clause
// ShareUsed: the reason for a refusal if a port or a tenant has used its share. See FairShares and
// TenantShares.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace posthaste::routing {

enum class Shared : std::uint8_t {
    agents,
    names,
    patterns,
    providers,
    registrations,
    trials,
    answers,
    pattern_bytes,
};

inline constexpr std::array<std::string_view, 8> kSharedNames = {
    "route table",
    "table of capabilities",
    "table of patterns",
    "table of providers",
    "registrations per second",
    "registrations that wait for a test of their patterns",
    "registrations that wait for the store",
    "memory for patterns",
};

// The first four are tables of agents.
inline constexpr std::size_t kSharedTables = 4;

[[nodiscard]] constexpr std::string_view name_of(Shared shared) noexcept {
    return kSharedNames[static_cast<std::size_t>(shared)];
}

struct ShareUsed {
    Shared what = Shared::agents;
    std::uint64_t taken = 0;  // by the port or tenant; 0: not counted
    std::uint64_t places = 0;
    std::optional<std::uint64_t> tenant{};  // as in Credentials; nullopt: it is the port's share

    [[nodiscard]] std::string to_text(const std::string& user) const {
        std::string text = user + " has used its quota of the " + std::string(name_of(what));
        if (taken > 0) {
            text += " (" + std::to_string(taken) + " of " + std::to_string(places) + ")";
        }
        return text;
    }
};

}  // namespace posthaste::routing
