// SPDX-License-Identifier: BSD-3-Clause
#include <gtest/gtest.h>

#include "tools/link/base/loopback.h"

namespace posthaste::link {
namespace {

TEST(LinkLoopback, every_notation_of_a_loopback_address_counts) {
    EXPECT_TRUE(are_on_loopback({}));
    for (const char* routers : {"127.0.0.1",
                                "127.9.9.9:4000",
                                "127.1",
                                "::1",
                                "[::1]",
                                "[0:0:0:0:0:0:0:1]:4000",
                                "::ffff:127.0.0.1",
                                "127.0.0.1,127.0.0.2:1, ::1 127.0.0.3"}) {
        EXPECT_TRUE(are_on_loopback({routers})) << routers;
    }
}

TEST(LinkLoopback, an_address_that_only_looks_like_loopback_does_not_count) {
    for (const char* router : {"127.example.com",
                               "127.0.0.1.example.com:4747",
                               "localhost.example.com",
                               "127.0.0.1:1@example.com",
                               "0127.0.0.1",
                               "::1:4747",
                               "[::1]x",
                               "::ffff:192.0.2.1",
                               "0.0.0.0",
                               "4747",
                               ":4747"}) {
        EXPECT_FALSE(are_on_loopback({router})) << router;
    }
}

TEST(LinkLoopback, a_gate_never_counts) {
    for (const char* gate : {"ws://127.0.0.1:4748", "wss://localhost", "WS://[::1]:4748/a"}) {
        EXPECT_FALSE(are_on_loopback({gate})) << gate;
    }
}

TEST(LinkLoopback, one_other_router_in_any_list_decides) {
    EXPECT_FALSE(are_on_loopback({"127.0.0.1", "192.0.2.1"}));
    EXPECT_FALSE(are_on_loopback({"127.0.0.1:4747,192.0.2.1"}));
    EXPECT_FALSE(are_on_loopback({"192.0.2.1 127.0.0.1", "::1"}));
}

}  // namespace
}  // namespace posthaste::link
