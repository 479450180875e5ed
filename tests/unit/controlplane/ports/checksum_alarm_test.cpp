// SPDX-License-Identifier: BSD-3-Clause
// Goal: a port on which nobody can register says why, once. Method: sums as the counters have them.
#include "controlplane/ports/checksum_alarm.h"

#include <gtest/gtest.h>

using posthaste::controlplane::ChecksumAlarm;

TEST(checksum_alarm, is_raised_once_where_most_frames_are_bad) {
    ChecksumAlarm alarm;
    EXPECT_FALSE(alarm.observe(2, 2)) << "too few to tell";
    EXPECT_TRUE(alarm.observe(3, 3));
    EXPECT_FALSE(alarm.observe(1'000, 1'000));
}

TEST(checksum_alarm, counts_from_when_it_was_last_asked) {
    ChecksumAlarm alarm;
    EXPECT_FALSE(alarm.observe(1'000'000, 10)) << "damaged frames are no reason";
    EXPECT_FALSE(alarm.observe(1'000'010, 15)) << "half of them";
    EXPECT_TRUE(alarm.observe(1'000'020, 21));
}
