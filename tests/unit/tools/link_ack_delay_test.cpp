// SPDX-License-Identifier: BSD-3-Clause
#include <gtest/gtest.h>

#include "tools/link/quic/ack_delay.h"

namespace posthaste::link {
namespace {

TEST(LinkAckDelay, one_packet_waits_for_an_answer_and_further_ones_shorten_the_wait) {
    AckDelay delay;
    EXPECT_EQ(delay.received(Time(100ms)), Time(115ms));
    EXPECT_EQ(delay.received(Time(102ms)), Time(103ms));
    EXPECT_EQ(delay.received(Time(102'500us)), Time(103ms));
    delay.acknowledged();
    EXPECT_EQ(delay.received(Time(200ms)), Time(215ms));
}

TEST(LinkAckDelay, it_waits_for_no_more_packets_than_the_last_burst_had) {
    AckDelay delay;
    const auto waiting_of = [&](int packets) {
        int count = 0;
        for (; packets > 0; --packets) {
            count += delay.received(Time(1s)) > Time(1s) ? 1 : 0;
        }
        delay.acknowledged();
        return count;
    };
    EXPECT_EQ(waiting_of(4), 4);
    EXPECT_EQ(waiting_of(20), 1);
    EXPECT_EQ(waiting_of(100), 19);
    EXPECT_EQ(waiting_of(100), 31);
}

}  // namespace
}  // namespace posthaste::link
