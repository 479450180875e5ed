// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/monitoring/control_calls.h"

#include <gtest/gtest.h>

#include <thread>

namespace posthaste::controlplane {

TEST(control_calls, each_call_runs_once_on_the_serving_thread) {
    ControlCalls calls([] {}, std::chrono::minutes(1));
    int served = 0;
    const std::jthread caller([&] {
        for (int i = 1; i <= 200; ++i) {
            EXPECT_EQ(calls.call([&served] { return Outcome(++served); }).value().value(), i);
        }
    });
    while (served < 200) {
        calls.serve();
        std::this_thread::yield();
    }
}

TEST(control_calls, do_not_pile_up_while_nobody_serves) {
    ControlCalls calls([] {}, std::chrono::milliseconds(0));
    int served = 0;
    for (int i = 0; i < 3; ++i) {
        EXPECT_FALSE(calls.call([&served] { return Outcome(++served); }).has_value());
    }
    calls.serve();
    calls.serve();
    EXPECT_EQ(served, 1);
}

}  // namespace posthaste::controlplane
