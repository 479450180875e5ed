// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/cluster/gossip_hearing.h"

#include <gtest/gtest.h>

namespace posthaste::controlplane {

TEST(gossip_hearing, a_router_has_heard_all_but_what_waits_unread) {
    GossipHearing hearing(10'000);
    hearing.note_turn(10'010);
    EXPECT_EQ(hearing.heard_ms(0, 0), 10'010U);
    EXPECT_EQ(hearing.heard_ms(300, 0), 9'710U);
}

TEST(gossip_hearing, a_pause_does_not_count_for_a_second) {
    GossipHearing hearing(10'000);
    for (std::uint64_t now_ms = 13'000; now_ms <= 14'000; now_ms += 10) {
        hearing.note_turn(now_ms);
        EXPECT_EQ(hearing.heard_ms(0, 0), now_ms < 14'000 ? now_ms - 3'000 : now_ms);
    }
}

TEST(gossip_hearing, lost_datagrams_delay_verdicts_but_do_not_stop_them) {
    GossipHearing hearing(10'000);
    std::uint32_t lost = 0;
    for (std::uint64_t now_ms = 10'000; now_ms < 20'000; now_ms += 10) {
        hearing.note_turn(now_ms);
        lost += now_ms <= 15'000 ? 1 : 0;
        EXPECT_EQ(now_ms - hearing.heard_ms(0, lost), now_ms < 17'000 ? 2'000U : 0U);
    }
}

}  // namespace posthaste::controlplane
