// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/site_address/bgp_sessions.h"

#include <gtest/gtest.h>

namespace posthaste::controlplane {

TEST(bgp_sessions, needs_keepalives_of_both_sides_within_the_hold_time) {
    BgpSessions sessions;
    const auto note = [&sessions](bool from_kernel, std::uint8_t type, std::uint8_t flags = 0) {
        std::array<std::uint8_t, 49> tcp{};
        tcp[from_kernel ? 3 : 1] = 179;
        tcp[12] = 0x50;
        tcp[13] = flags;
        tcp[38] = type;
        tcp[43] = from_kernel ? 3 : 90;  // the hold time of an OPEN
        sessions.note({tcp, tcp, {}, {}, 6}, from_kernel, 1'000);
    };
    constexpr std::uint8_t kOpenType = 1;
    constexpr std::uint8_t kKeepaliveType = 4;
    note(true, kOpenType);
    note(false, kOpenType);
    note(true, kKeepaliveType);
    EXPECT_FALSE(sessions.any_established(1'000));
    note(false, kKeepaliveType);
    EXPECT_TRUE(sessions.any_established(3'999));
    EXPECT_FALSE(sessions.any_established(4'000));
    note(false, 0, 0x04);
    EXPECT_FALSE(sessions.any_established(1'000)) << "after a reset";
}

}  // namespace posthaste::controlplane
