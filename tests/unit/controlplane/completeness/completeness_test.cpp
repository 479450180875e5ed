// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/completeness/completeness.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace posthaste::controlplane {

TEST(completeness, counts_from_the_time_at_which_the_workers_began) {
    Completeness state;
    EXPECT_TRUE(state.is_unsettled(50'000));
    state.note_serving(false, 50'000);
    state.note_serving(false, 52'000);
    EXPECT_TRUE(state.is_unsettled(52'499));
    EXPECT_FALSE(state.is_unsettled(52'500));
}

TEST(completeness, a_router_with_seeds_waits_ten_seconds_for_claims) {
    Completeness state;
    state.cluster().join.has_seeds = true;
    state.note_serving(false, 1'000);
    state.note_peer(1, 2'000);
    EXPECT_TRUE(state.is_unsettled(10'999));
    EXPECT_FALSE(state.is_unsettled(11'000));
}

TEST(completeness, the_first_claims_end_that_wait) {
    Completeness state;
    state.cluster().join.has_seeds = true;
    state.note_serving(false, 1'000);
    state.note_claims(2'000);
    EXPECT_TRUE(state.is_unsettled(4'499));
    EXPECT_FALSE(state.is_unsettled(4'500));
}

TEST(completeness, begins_again_with_every_router_that_comes) {
    Completeness state;
    state.note_serving(false, 0);
    state.note_peer(1, 60'000);
    EXPECT_TRUE(state.is_unsettled(62'499));
    EXPECT_FALSE(state.is_unsettled(62'500));
}

TEST(completeness, a_router_that_gave_agents_away_misses_moves_until_it_has_the_claims) {
    Completeness state;
    state.note_serving(false, 0);
    state.note_service(false, true, 10'000);
    EXPECT_FALSE(state.may_have_missed_moves(10'000) || state.is_unsettled(10'000));
    state.note_service(true, false, 20'000);
    state.note_service(false, true, 30'000);
    state.note_service(false, false, 30'001);
    state.note_service(false, true, 30'002);
    EXPECT_TRUE(state.may_have_missed_moves(32'499) && state.is_unsettled(32'499));
    EXPECT_FALSE(state.may_have_missed_moves(32'500) || state.is_unsettled(32'500));
}

TEST(completeness, a_router_that_has_stood_still_may_have_missed_moves) {
    Completeness state;
    state.note_serving(false, 0);
    state.note_cycle(10'000);
    state.note_cycle(10'999);
    EXPECT_FALSE(state.may_have_missed_moves(10'999) || state.is_unsettled(10'999));
    state.note_cycle(12'000);
    EXPECT_TRUE(state.may_have_missed_moves(14'499) && state.is_unsettled(14'499));
    EXPECT_FALSE(state.may_have_missed_moves(14'500) || state.is_unsettled(14'500));
}

TEST(completeness, lasts_while_many_agents_return_and_does_not_begin_again_for_them) {
    Completeness state;
    state.note_serving(false, 0);
    for (std::uint64_t second = 0; second <= 10; ++second) {
        state.note_agents(second * 1'000, 1'000, second * 1'000);
    }
    EXPECT_TRUE(state.is_unsettled(12'499));
    state.note_agents(50'000, 1'000, 12'500);
    EXPECT_FALSE(state.is_unsettled(12'500));
}

namespace {

using routing::Missing;

// A router with its sessions, and one peer whose claims are current.
class completeness_with_peer : public testing::Test {
  protected:
    static constexpr std::uint64_t kNowMs = 100'000;

    completeness_with_peer() {
        state.note_serving(true, 1'000);
        peer = {.since_ms = 1'000, .heard_ms = kNowMs, .installed_ms = kNowMs, .slot = 3};
        state.cluster().installed_ms = kNowMs;
        state.update(kNowMs);
    }

    [[nodiscard]] Missing list(std::uint64_t later_ms, std::uint64_t age_ms = 0) const {
        return state.for_list(
            {.text = "news"}, false, kNowMs + later_ms - age_ms, kNowMs + later_ms);
    }

    [[nodiscard]] Missing at_workers(std::string_view name, std::uint64_t later_ms = 0) const {
        return state.left_out().for_workers()->of(
            routing::capability_id(name), name, static_cast<std::uint32_t>(kNowMs + later_ms));
    }

    Completeness state;
    Completeness::Peer& peer = state.cluster().peers[gossip::claims::RouterId{2}];
};

}  // namespace

TEST_F(completeness_with_peer, evidence_expires_after_a_second_until_the_peer_is_declared_failed) {
    EXPECT_EQ(list(1'000), Missing::nothing);
    EXPECT_EQ(list(1'001), Missing::silent);
    EXPECT_EQ(list(9'000), Missing::silent);
    peer.is_failed = true;
    EXPECT_EQ(list(9'000), Missing::nothing);
    peer.heard_ms = kNowMs + 9'000;
    EXPECT_EQ(list(9'000), Missing::lagging) << "the fabric carries its session";
}

TEST_F(completeness_with_peer, a_call_needs_evidence_only_up_to_its_start) {
    peer.heard_ms = kNowMs + 4'000;
    EXPECT_EQ(list(4'000, 2'999), Missing::lagging);
    EXPECT_EQ(list(4'000, 3'000), Missing::nothing);
}

TEST_F(completeness_with_peer, workers_lose_the_evidence_if_the_control_thread_stalls) {
    EXPECT_EQ(at_workers("news", 990), Missing::nothing);
    EXPECT_EQ(at_workers("news", 1'010), Missing::lagging);
}

TEST_F(completeness_with_peer, workers_tell_left_out_names_from_mistyped_ones) {
    const routing::AgentId owner = routing::capability_id("owner");
    state.left_out().put(owner,
                         {{{.text = "news"}, {.kind = routing::OfferKind::glob, .text = "a/*/b"}}});
    EXPECT_EQ(at_workers("news"), Missing::table_full);
    EXPECT_EQ(at_workers("a/7/b"), Missing::table_full);
    EXPECT_EQ(at_workers("new"), Missing::nothing);
    EXPECT_EQ(at_workers("news/more"), Missing::nothing);
    state.left_out().remove(owner);
    EXPECT_EQ(at_workers("news"), Missing::nothing);
    EXPECT_EQ(list(0), Missing::nothing);
}

TEST_F(completeness_with_peer, too_many_left_out_offers_affect_every_name) {
    const std::vector<routing::Offer> offers(LeftOutOffers::kTrackedMax + 1, {.text = "other"});
    state.left_out().put(routing::capability_id("owner"), offers, true);
    EXPECT_EQ(list(0), Missing::table_full);
    state.left_out().end_overflow();
    EXPECT_EQ(list(0), Missing::nothing);
}

TEST_F(completeness_with_peer, a_search_does_not_wait_for_a_router_that_has_died) {
    const auto search = [&] { return state.for_search({}, kNowMs + 100, kNowMs + 2'000); };
    routing::RouterMask doubtful;
    state.mark_doubtful(doubtful, kNowMs + 100, kNowMs + 2'000);
    EXPECT_TRUE(doubtful.out(3));
    EXPECT_EQ(search(), Missing::silent);
    peer.out_since_ms = kNowMs + 400;
    EXPECT_EQ(search(), Missing::nothing);
}

TEST_F(completeness_with_peer, a_list_waits_for_providers_that_were_lost_with_their_router) {
    const auto after = [&](bool of_subscribers, std::uint64_t ms) {
        return state.for_list({.lost_ms = kNowMs - ms}, of_subscribers, kNowMs, kNowMs);
    };
    EXPECT_EQ(after(false, 2'499), Missing::failing_over);
    EXPECT_EQ(after(false, 2'500), Missing::nothing);
    EXPECT_EQ(after(true, 3'499), Missing::failing_over);
    EXPECT_EQ(after(true, 3'500), Missing::nothing);
}

TEST(completeness, a_router_without_its_sessions_cannot_vouch_for_older_messages) {
    for (const bool has_sessions : {false, true}) {
        Completeness state;
        state.note_serving(has_sessions, 10'000);
        EXPECT_EQ(state.for_list({}, false, 12'499, 12'499),
                  has_sessions ? Missing::nothing : Missing::starting);
        EXPECT_EQ(state.for_list({}, false, 12'500, 12'500), Missing::nothing);
        EXPECT_EQ(state.for_search({}, 9'999, 20'000),
                  has_sessions ? Missing::nothing : Missing::restarted);
        EXPECT_EQ(state.for_search({}, 10'001, 20'000), Missing::nothing);
    }
}

TEST(completeness, a_start_at_the_beginning_of_the_clock_skips_no_wait) {
    Completeness state;
    state.cluster().join = {.has_seeds = true, .may_be_first = true};
    state.note_serving(false, 0);
    state.update(100);
    EXPECT_EQ(state.for_list({}, true, 100, 100), Missing::starting);
    EXPECT_FALSE(state.has_started() || state.has_served_since(0));
}

TEST(completeness, a_seed_serves_alone_after_five_seconds_unless_it_is_refused) {
    for (const std::string refusal : {"", "another member has its name"}) {
        Completeness state;
        state.cluster().join = {.has_seeds = true, .may_be_first = true, .refusal = refusal};
        state.note_serving(true, 10'000);
        state.update(14'999);
        EXPECT_NE(state.why_not_joined(14'999), "");
        EXPECT_EQ(state.for_list({}, true, 14'999, 14'999), Missing::starting);
        state.update(15'000);
        EXPECT_EQ(state.why_not_joined(15'000), refusal);
        EXPECT_EQ(state.for_list({}, true, 15'000, 15'000) == Missing::nothing, refusal.empty());
    }
}

}  // namespace posthaste::controlplane
