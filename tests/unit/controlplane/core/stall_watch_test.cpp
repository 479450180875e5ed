// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/core/stall_watch.h"

#include <gtest/gtest.h>

namespace posthaste::controlplane {

TEST(stall_watch, notices_a_worker_after_one_and_a_half_seconds) {
    StallWatch watch;
    for (unsigned ms = 0; ms <= 1'500; ms += 100) {
        EXPECT_FALSE(watch.is_stalled());
        watch.observe(7, 100);
    }
    EXPECT_TRUE(watch.is_stalled());
    watch.observe(8, 100);
    EXPECT_FALSE(watch.is_stalled());
}

TEST(stall_watch, a_pause_of_the_machine_is_no_stall) {
    StallWatch watch;
    watch.observe(7, 100);
    watch.observe(7, 60'000);
    EXPECT_FALSE(watch.is_stalled());
}

}  // namespace posthaste::controlplane
