// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/peers/rival_masters.h"

#include <gtest/gtest.h>

#include <array>

namespace posthaste::controlplane {

namespace {

constexpr std::array<std::uint64_t, 1> kOurGroup = {7};

class rival_masters : public ::testing::Test {
  protected:
    // A second passes in which this router serves the address.
    void serve(unsigned advertisements_heard = 0) {
        now_ms += 1'000;
        own.advertisements += advertisements_heard;
        masters.note_own({&own, 1}, now_ms);
    }

    RivalMasters masters;
    RivalMasters::Served own{kOurGroup[0], "10.0.0.100"};
    std::uint64_t now_ms = 0;
};

TEST_F(rival_masters, a_change_of_the_master_is_none) {
    serve(9);  // heard as a backup
    masters.note_report("east", kOurGroup, now_ms);
    serve(1);
    EXPECT_TRUE(masters.rivals().empty());
    masters.note_report("east", {}, now_ms);
    serve();
    EXPECT_TRUE(masters.rivals().empty());
}

TEST_F(rival_masters, a_router_that_keeps_serving_is_named_once_until_it_stops) {
    for (int second = 0; second < 3; ++second) {
        serve(4);
        masters.note_report("east", kOurGroup, now_ms);
        masters.note_report("north", std::array<std::uint64_t, 1>{8}, now_ms);
    }
    EXPECT_EQ(masters.rivals(), (std::vector<RivalMasters::Rival>{{"10.0.0.100", "east"}}));
    masters.note_report("east", {}, now_ms);
    EXPECT_TRUE(masters.rivals().empty());
}

TEST_F(rival_masters, advertisements_count_until_they_end_or_this_router_yields) {
    for (const bool yields : {false, true}) {
        for (int second = 0; second < 3; ++second) {
            serve(4);
        }
        EXPECT_EQ(masters.rivals(), (std::vector<RivalMasters::Rival>{{"10.0.0.100", ""}}));
        if (yields) {
            masters.note_own({}, now_ms);
        } else {
            now_ms += RivalMasters::kForgetMs;
            serve();
        }
        EXPECT_TRUE(masters.rivals().empty());
    }
}

}  // namespace

}  // namespace posthaste::controlplane
