// SPDX-License-Identifier: BSD-3-Clause
#include <gtest/gtest.h>

#include "tools/link/quic/liveness.h"

namespace posthaste::link {
namespace {

constexpr Time kStart(1000s);
constexpr ph_refusal kGoneError{.error = PH_UNKNOWN_AGENT, .kind = PH_REFUSAL_GONE};
constexpr ph_refusal kAwayError{.error = PH_UNKNOWN_AGENT, .kind = PH_REFUSAL_AWAY};

TEST(LinkLiveness, silence_begins_with_the_packet_that_waits) {
    Liveness peer;
    peer.heard(kStart);
    EXPECT_EQ(peer.silence(kStart + 30s), 0s);
    peer.waiting(kStart + 30s);
    peer.waiting(kStart + 31s);
    EXPECT_EQ(peer.silence(kStart + 33s), 3s);
    peer.heard(kStart + 33s);
    EXPECT_EQ(peer.silence(kStart + 34s), 0s);
}

TEST(LinkLiveness, a_router_that_is_away_explains_silence) {
    Liveness peer;
    peer.waiting(kStart);
    peer.refused(kAwayError, kStart + 8s);
    EXPECT_EQ(peer.silence(kStart + 9s), 9s);
    EXPECT_EQ(peer.unexplained_silence(kStart + 9s), 1s);
}

TEST(LinkLiveness, a_peer_is_gone_only_while_routers_keep_saying_so) {
    Liveness peer;
    peer.refused(kGoneError, kStart);
    EXPECT_EQ(peer.gone_for(), 0s);
    peer.refused(kGoneError, kStart + 1s);
    EXPECT_EQ(peer.gone_for(), 1s);
    peer.refused(kAwayError, kStart + 2s);
    peer.refused(kGoneError, kStart + 3s);
    EXPECT_EQ(peer.gone_for(), 0s);
    peer.heard(kStart + 4s);
    peer.refused(kGoneError, kStart + 5s);
    EXPECT_EQ(peer.gone_for(), 0s);
}

TEST(LinkLiveness, only_a_closed_port_says_that_a_peer_is_dead) {
    constexpr ph_refusal kStopped{.error = PH_NO_PROVIDER, .kind = PH_REFUSAL_GONE};
    Liveness peer;
    peer.refused(kGoneError, kStart);
    peer.refused(kStopped, kStart + 60s);
    peer.refused(kStopped, kStart + 61s);
    EXPECT_EQ(peer.dead_for(), 1s);
    peer.refused(kGoneError, kStart + 62s);
    EXPECT_EQ(peer.dead_for(), 0s);
}

TEST(LinkLiveness, time_or_an_error_ends_freshness) {
    Liveness peer;
    peer.heard(kStart);
    EXPECT_TRUE(peer.is_fresh(kStart + 400ms));
    EXPECT_FALSE(peer.is_fresh(kStart + 600ms));
    peer.refused(kGoneError, kStart + 1ms);
    EXPECT_FALSE(peer.is_fresh(kStart + 2ms));
}

}  // namespace
}  // namespace posthaste::link
