// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/poll_time.h"

#include <gtest/gtest.h>

using posthaste::dataplane::PollTime;

constexpr std::uint64_t kUs = 1'000;

TEST(poll_time, polls_only_after_frames_in_quick_succession) {
    PollTime time(1'000 * kUs);
    EXPECT_TRUE(time.is_over(5'000 * kUs)) << "nothing came yet";
    time.note_frames(10'000 * kUs);
    EXPECT_TRUE(time.is_over(10'000 * kUs)) << "one after a silence";
    time.note_frames(10'150 * kUs);
    EXPECT_FALSE(time.is_over(10'199 * kUs));
    EXPECT_TRUE(time.is_over(10'200 * kUs)) << "50 us are over";
    time.note_frames(10'350 * kUs);
    EXPECT_TRUE(time.is_over(10'350 * kUs)) << "200 us after the one before";
}

TEST(poll_time, on_a_shared_core_polls_for_a_reply_but_not_for_a_later_request) {
    for (const std::uint64_t reply_us : {20, 69, 70}) {
        PollTime time(1'000 * kUs, true);
        for (std::uint64_t at = 10'000; at < 11'000; at += 150) {
            time.note_frames(at * kUs);
            EXPECT_EQ(time.is_over((at + 49) * kUs), at == 10'000 || reply_us == 70) << reply_us;
            time.note_frames((at + reply_us) * kUs);
            EXPECT_TRUE(time.is_over((at + reply_us) * kUs)) << reply_us;
        }
    }
}

TEST(poll_time, on_a_shared_core_polls_throughout_back_to_back_requests) {
    PollTime time(1'000 * kUs, true);
    for (std::uint64_t frame = 0; frame < 10; ++frame) {
        const std::uint64_t at = (10'000 + 60 * frame) * kUs;
        time.note_frames(at);
        EXPECT_EQ(time.is_over(at), frame < 2) << frame;
    }
}

TEST(poll_time, yields_only_on_a_shared_core) {
    EXPECT_FALSE(PollTime(1'000 * kUs).may_yield(10'000 * kUs));
    EXPECT_TRUE(PollTime(1'000 * kUs, true).may_yield(10'000 * kUs));
}

TEST(poll_time, sleeps_instead_of_yielding_beside_a_busy_program) {
    constexpr std::uint64_t kMs = 1'000 * kUs;
    PollTime time(kMs, true);
    std::uint64_t now = 1'000 * kMs;
    time.note_yield(now - 900 * kUs, now);
    EXPECT_TRUE(time.may_yield(now)) << "an agent has run";
    for (const std::uint64_t pause_ms : {4, 16, 64, 256, 256}) {
        time.note_yield(now, now + 3 * kMs);
        now += (3 + pause_ms) * kMs;
        time.note_frames(now - 2 * kUs);
        time.note_frames(now - kUs);
        EXPECT_FALSE(time.may_yield(now - 1)) << pause_ms;
        EXPECT_TRUE(time.is_over(now - 1)) << pause_ms;
        EXPECT_TRUE(time.may_yield(now)) << pause_ms;
    }
    time.note_yield(now + 20 * kMs, now + 23 * kMs);
    EXPECT_TRUE(time.may_yield(now + 27 * kMs)) << "a single long yield costs little";
}
