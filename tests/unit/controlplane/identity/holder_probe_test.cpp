// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/identity/holder_probe.h"

#include <gtest/gtest.h>

namespace posthaste::controlplane {

TEST(holder_probe, a_host_is_gone_only_after_all_rounds) {
    EXPECT_EQ(verdict_of({.rounds = 3, .on_link = true}), std::nullopt);
    EXPECT_EQ(verdict_of({.rounds = 4, .on_link = true}), HolderVerdict::yields);
}

TEST(holder_probe, silence_proves_nothing_in_a_flood_or_behind_a_gateway) {
    EXPECT_EQ(verdict_of({.rounds = 4, .on_link = true, .frames_lost = true}),
              HolderVerdict::unsure);
    EXPECT_EQ(verdict_of({.rounds = 4}), HolderVerdict::unsure);
}

TEST(holder_probe, an_agent_with_a_key_can_contradict_icmp) {
    EXPECT_EQ(verdict_of({.rounds = 1, .has_key = true, .port_closed = true}), std::nullopt);
    EXPECT_EQ(verdict_of({.rounds = 2, .has_key = true, .heard = true, .port_closed = true}),
              HolderVerdict::lives);
    EXPECT_EQ(verdict_of({.rounds = 2, .has_key = true, .port_closed = true}),
              HolderVerdict::yields);
}

TEST(holder_probe, a_silent_agent_with_a_key_yields_to_its_own_host_only) {
    ProbeFindings found{.rounds = 4, .has_key = true, .on_link = true, .host_answered = true};
    EXPECT_EQ(verdict_of(found), HolderVerdict::unsure);
    found.shares_host = true;
    EXPECT_EQ(verdict_of(found), HolderVerdict::yields);
}

}  // namespace posthaste::controlplane
