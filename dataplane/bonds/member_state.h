// SPDX-License-Identifier: BSD-3-Clause
// The state of one device in a bond, as plain values that need no DPDK headers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "routing/base/address.h"
#include "routing/base/term.h"

namespace posthaste::dataplane {

enum class MemberState : std::uint8_t {
    active,
    standby,
    negotiating,
    no_partner,
    no_link,
    failed,
};

// Name and description of each MemberState, in enum order.
inline constexpr routing::Term kBondMemberStates[] = {
    {"active", "The member carries frames."},
    {"standby", "The member has a link, and takes over when the active one fails."},
    {"negotiating",
     "The switch runs LACP but does not use this link. Check its aggregation group and the link "
     "speed."},
    {"no_partner", "The member has a link, but no LACP frames arrive."},
    {"no_link", "The member has no link."},
    {"failed", "The member's device is being reset, is gone, or could not be repaired."},
};

[[nodiscard]] constexpr std::string_view name_of(MemberState state) noexcept {
    return kBondMemberStates[static_cast<std::size_t>(state)].name;
}

[[nodiscard]] constexpr bool is_usable(MemberState state) noexcept {
    return state == MemberState::active || state == MemberState::standby;
}

[[nodiscard]] constexpr bool has_link(MemberState state) noexcept {
    return state != MemberState::no_link && state != MemberState::failed;
}

// The other end of a link, as its LACP frames describe it. Links with the same system and key
// belong to one link aggregation group.
struct LacpPartner {
    routing::Mac system;
    std::uint16_t key = 0;
    std::uint16_t port = 0;
};

struct MemberStatus {
    MemberState state = MemberState::no_link;
    std::optional<LacpPartner> partner{};
};

}  // namespace posthaste::dataplane
