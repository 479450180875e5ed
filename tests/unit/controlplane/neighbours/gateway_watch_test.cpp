// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/neighbours/gateway_watch.h"

#include <gtest/gtest.h>

namespace posthaste::controlplane {
namespace {

class gateway_watch : public testing::Test {
  protected:
    // Returns the number of requests. Every `answers_each`th one gets an answer; 0: none does.
    unsigned run(unsigned seconds, unsigned answers_each) {
        unsigned requests = 0;
        for (unsigned second = 0; second < seconds; ++second) {
            // Several routes may have the same gateway.
            for (const NeighbourKey& asked : watch.tick(std::array{gateway, gateway})) {
                was_silent |= watch.is_silent(asked);
                if (++requests; answers_each != 0 && requests % answers_each == 0) {
                    watch.note_answer(asked);
                }
            }
        }
        return requests;
    }

    const NeighbourKey gateway{1, routing::IpAddress::from_text("10.0.0.254").value()};
    GatewayWatch watch;
    bool was_silent = false;
};

TEST_F(gateway_watch, one_that_never_answers_is_silent_after_twenty_seconds) {
    EXPECT_EQ(run(20, 0), 20U);
    EXPECT_FALSE(was_silent);
    run(1, 0);
    EXPECT_TRUE(watch.is_silent(gateway));
    watch.note_answer({0, gateway.ip});
    EXPECT_TRUE(watch.is_silent(gateway)) << "that answer came from another port";
    run(1, 1);
    EXPECT_FALSE(watch.is_silent(gateway));
}

TEST_F(gateway_watch, one_that_answers_is_asked_every_five_seconds_until_it_fails) {
    EXPECT_EQ(run(101, 1), 21U);
    EXPECT_FALSE(was_silent);
    run(25, 0);
    EXPECT_TRUE(watch.is_silent(gateway));
}

TEST_F(gateway_watch, heavy_loss_is_no_silence) {
    run(1'000, 20);
    EXPECT_FALSE(was_silent);
}

TEST_F(gateway_watch, the_count_restarts_when_the_link_returns) {
    run(60, 0);
    EXPECT_TRUE(watch.tick({}).empty());
    run(20, 0);
    EXPECT_FALSE(watch.is_silent(gateway));
}

}  // namespace
}  // namespace posthaste::controlplane
