// SPDX-License-Identifier: BSD-3-Clause
// What catching up costs, and that it ends. The route planes have a real router's options, and
// links that carry a fixed number of bytes per step.
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <variant>

#include "controlplane/cluster/cluster_options.h"
#include "tests/support/plane_pair.h"

namespace posthaste::controlplane {

namespace {

using support::PlaneGroup;

constexpr std::uint32_t kDefaultClaimsMax = 32'768;

gossip::claims::PlaneOptions router_options(std::uint32_t claims_max) {
    ClusterConfig config;
    config.claims_max = claims_max;
    return plane_options(config);
}

// Router 1 has the agents, each with a list of its own.
class replication : public testing::Test {
  protected:
    void start(std::size_t router, std::uint32_t claims_max = kDefaultClaimsMax) {
        group.add(router, {1, router}, router_options(claims_max));
    }

    void link(std::size_t one, std::size_t other) {
        group[one].set_member(PlaneGroup::id(other), gossip::claims::Membership::alive);
        group[other].set_member(PlaneGroup::id(one), gossip::claims::Membership::alive);
        group.connect(one, other);
    }

    void add(std::uint32_t count) {
        for (; count > 0; --count, ++next) {
            const gossip::claims::Attachment agent{
                .offers = {{.text = "inbox/" + std::to_string(next)}}};
            ASSERT_TRUE(group[1].own().attach(support::numbered_id(next), agent, group.now_ms));
        }
    }

    void remove(std::uint32_t count) {
        for (; count > 0; --count) {
            ASSERT_TRUE(group[1].own().detach(support::numbered_id(oldest++), group.now_ms, 1));
        }
    }

    // 10 ms, in which each link carries at most `bytes`.
    void step(std::size_t bytes) {
        group.now_ms += 10;
        group[1].on_timer(group.now_ms);
        group[2].on_timer(group.now_ms);
        group.carry(bytes);
    }

    [[nodiscard]] bool has_caught_up(std::size_t router = 2) {
        const auto copy = group[router].store().row(PlaneGroup::id(1));
        const auto own = group[1].store().row(PlaneGroup::id(1));
        return copy && copy->at == own->at && copy->fingerprint == own->fingerprint;
    }

    // Router 2 has all that router 1 had claimed this long ago.
    [[nodiscard]] std::uint64_t evidence_age_ms() {
        const auto* const session = group[2].session_of(PlaneGroup::id(1));
        const std::uint64_t read_ms = session == nullptr ? 0 : session->echoes().read_ms;
        return read_ms == 0 ? UINT64_MAX : group.now_ms - read_ms;
    }

    [[nodiscard]] std::uint64_t received() { return group[2].counters().bytes_received; }

    PlaneGroup group{2, router_options(kDefaultClaimsMax)};
    std::uint32_t oldest = 1;
    std::uint32_t next = 1;
};

TEST_F(replication, a_batch_of_departures_costs_its_size_and_the_peer_learns_of_each) {
    for (const std::uint32_t batch : {100U, 3'000U}) {
        add(5'000);
        link(1, 2);
        group.pass(1'500);
        const std::uint64_t before = received();
        remove(batch);
        group.pass(100);
        ASSERT_TRUE(has_caught_up());
        EXPECT_LT(received() - before, 100U * batch);
        for (std::uint32_t agent = oldest - batch; agent < oldest; ++agent) {
            ASSERT_EQ(group[2].store().withdrawals_of(support::numbered_id(agent)).size(), 1U);
        }
    }
}

TEST_F(replication, a_snapshot_completes_under_churn_even_if_the_table_has_no_unused_room) {
    for (const std::size_t router : {1U, 2U}) {
        start(router, 8'192);
    }
    add(4'000);
    link(1, 2);
    unsigned steps = 0;
    for (; group[2].store().keyspace(PlaneGroup::id(1)) == nullptr && steps < 2'000; ++steps) {
        remove(5);
        add(5);
        step(2'000);  // the changes take half of it
    }
    EXPECT_LT(steps, 1'000U);
    EXPECT_EQ(group[2].counters().pulls_failed, 0U);
    group.pass(1'500);
    EXPECT_TRUE(has_caught_up());
}

// Few withdrawals are kept, and the changes take a quarter of the link. The parameter is the number
// of agents, which decides how full the last chunk of a snapshot leaves the sender's buffer.
class replication_without_unused_room : public replication,
                                        public testing::WithParamInterface<std::uint32_t> {
  protected:
    void SetUp() override {
        for (const std::size_t router : {1U, 2U, 3U}) {
            start(router, 2 * GetParam() + 100);
        }
        add(GetParam());
    }

    void churn(unsigned steps) {
        for (; steps > 0; --steps) {
            remove(steps % 2);
            add(steps % 2);
            group[3].on_timer(group.now_ms);
            step(400);
        }
    }

    [[nodiscard]] std::uint64_t versions_behind() {
        const auto copy = group[2].store().row(PlaneGroup::id(1));
        return group[1].store().row(PlaneGroup::id(1))->at.version - (copy ? copy->at.version : 0);
    }
};

TEST_P(replication_without_unused_room, the_changes_follow_a_slow_snapshot_without_a_gap) {
    link(1, 2);
    churn(1'500);
    EXPECT_EQ(group[2].counters().snapshots_published, 1U);
    EXPECT_LT(versions_behind(), 20U);
}

TEST_P(replication_without_unused_room, an_outdated_snapshot_is_followed_by_one_from_the_owner) {
    link(1, 3);
    group.pass(500);
    group[2].set_member(PlaneGroup::id(1), gossip::claims::Membership::alive);
    link(2, 3);
    churn(10);
    link(1, 2);
    churn(1'500);
    EXPECT_EQ(group[2].counters().snapshots_published, 3U);  // one is of router 3's keyspace
    EXPECT_LT(versions_behind(), 20U);
}

TEST_P(replication_without_unused_room, more_loads_than_the_link_carries_do_not_block_the_claims) {
    link(1, 2);
    for (std::uint16_t round = 0; round < 150; ++round) {
        for (std::uint32_t agent = oldest; agent < next; ++agent) {
            group[1].own().set_load(support::numbered_id(agent), {round, 0});
        }
        churn(10);
    }
    EXPECT_EQ(group[2].counters().snapshots_published, 1U);
    EXPECT_LT(versions_behind(), 400U);  // 2 s
}

INSTANTIATE_TEST_SUITE_P(agents,
                         replication_without_unused_room,
                         testing::Values(1'000U, 1'300U, 1'600U));

TEST_F(replication, the_changes_made_during_a_slow_snapshot_are_part_of_its_lag) {
    constexpr unsigned kStepsPerChange = 5;
    add(600);
    start(3);
    link(1, 3);
    group.pass(500);
    group[2].set_member(PlaneGroup::id(1), gossip::claims::Membership::alive);
    link(2, 3);
    step(100);  // the snapshot comes from router 3, and news of the changes from their owner
    step(100);
    link(1, 2);
    const auto has_large_lag = [this] { return evidence_age_ms() > 1'000; };
    unsigned steps = 0;
    for (; has_large_lag() && steps < 3'000; ++steps) {
        add(steps % kStepsPerChange == 0 ? 1 : 0);
        group[3].on_timer(group.now_ms);
        step(100);
    }
    EXPECT_GT(steps, 300U);
    ASSERT_FALSE(has_large_lag());
    const auto copy = group[2].store().row(PlaneGroup::id(1));
    const auto own = group[1].store().row(PlaneGroup::id(1));
    const std::uint64_t versions_per_second = 2 * 100 / kStepsPerChange;  // a claim and a list each
    EXPECT_LT(own->at.version - copy->at.version, 2 * versions_per_second);
}

TEST_F(replication, a_long_outage_costs_what_was_missed_even_if_the_catching_up_is_interrupted) {
    for (const std::size_t router : {1U, 2U}) {
        start(router, 131'072);
    }
    add(20'000);
    link(1, 2);
    group.pass(500);
    const std::uint64_t snapshot = received();
    group.cut(1, 2);
    remove(1'000);
    add(4'000);  // 10,000 changes
    group.connect(1, 2);
    while (group[2].store().keyspace(PlaneGroup::id(1))->applied_to == 0) {
        ASSERT_LT(received(), 2 * snapshot);
        step(10'000);
    }
    EXPECT_EQ(group[2].catch_up().lags().size(), 1U);
    group.cut(1, 2);
    group.connect(1, 2);
    group.pass(200);
    EXPECT_TRUE(has_caught_up());
    EXPECT_TRUE(group[2].catch_up().lags().empty());
    EXPECT_LT(received() - snapshot, snapshot * 3 / 10);
}

TEST_F(replication, changes_that_queue_up_on_a_slow_link_count_as_a_lag) {
    add(1'000);
    link(1, 2);
    group.pass(1'000);
    const auto churn = [&](std::size_t bytes) {
        for (unsigned steps = 0; steps < 400; ++steps) {
            remove(1);
            add(1);
            step(bytes);
        }
        return evidence_age_ms() > 1'000;
    };
    EXPECT_FALSE(churn(1'000));
    EXPECT_TRUE(churn(100));
    group.pass(100);
    EXPECT_TRUE(has_caught_up() && group[2].catch_up().lags().empty());
}

TEST_F(replication, an_echo_is_no_evidence_for_changes_from_before_its_session) {
    add(10);
    link(1, 2);
    group.pass(500);
    group.cut(1, 2);
    add(2'000);
    link(1, 2);
    for (unsigned steps = 0; !has_caught_up(); ++steps) {
        ASSERT_EQ(evidence_age_ms(), UINT64_MAX) << steps;
        ASSERT_LT(steps, 3'000U);
        step(1'000);
    }
    group.pass(300);
    EXPECT_LT(evidence_age_ms(), 300U);
}

TEST_F(replication, withdrawals_give_way_to_live_claims) {
    start(1, 4 * kDefaultClaimsMax);
    add(15'000);
    link(1, 2);
    for (unsigned round = 0; round < 100; ++round) {
        remove(200);
        add(200);
        group.pass(50);
        ASSERT_TRUE(has_caught_up());
    }
    EXPECT_GT(group[1].store().withdrawn(), 10'000U);
    EXPECT_LT(group[2].store().counted(), kDefaultClaimsMax);
    EXPECT_LT(group[2].store().occupied(), 30'100U);
}

TEST_F(replication, a_full_router_backs_off_and_catches_up_when_the_claims_fit) {
    start(2, 4'096);
    add(5'000);
    link(1, 2);
    for (unsigned round = 0; round < 600; ++round) {
        remove(1);
        add(1);
        group.pass(100);
        ASSERT_TRUE(group[2].catch_up().has_refused());
    }
    EXPECT_LT(received() / 60, 100'000U) << "bytes per second";
    remove(4'000);
    group.pass(10'000);
    EXPECT_TRUE(has_caught_up());
    EXPECT_FALSE(group[2].catch_up().has_refused());
}

TEST_F(replication, only_the_loads_that_changed_are_sent_again_after_an_outage) {
    add(5'000);
    link(1, 2);
    group.pass(500);
    group.cut(1, 2);
    group[1].own().set_load(support::numbered_id(4'999), {700, 3});
    group.pass(500);
    const std::uint64_t before = received();
    group.connect(1, 2);
    group.pass(100);
    const auto claim = group[2].store().find(PlaneGroup::id(1), support::numbered_id(4'999));
    EXPECT_EQ(claim->load.per_mille, 700);
    EXPECT_LT(received() - before, 1'000U);
}

TEST_F(replication, claims_of_a_router_that_is_out_are_neither_copied_nor_compared) {
    add(10);
    link(1, 2);
    group.pass(100);
    group.cut(1, 2);
    group[2].set_member(PlaneGroup::id(1), gossip::claims::Membership::out);
    start(3);
    link(2, 3);
    group.pass(3'000);
    EXPECT_EQ(group[3].store().keyspace(PlaneGroup::id(1)), nullptr);
    EXPECT_TRUE(group[3].has_leftovers_at_peers(PlaneGroup::id(1)));
    EXPECT_TRUE(group[2].comparison_with(PlaneGroup::id(3))->differences.empty());
    EXPECT_TRUE(group[3].comparison_with(PlaneGroup::id(2))->differences.empty());
    group[2].set_member(PlaneGroup::id(1), gossip::claims::Membership::forgotten);
    group.pass(3'000);
    EXPECT_FALSE(group[3].has_leftovers_at_peers(PlaneGroup::id(1)));
    EXPECT_FALSE(group[2].has_leftovers_at_peers(PlaneGroup::id(1)));
}

TEST_F(replication, a_peer_far_behind_gets_a_delta) {
    using namespace gossip::claims;
    add(3'000);
    ASSERT_TRUE(group[1].connect(9, false, std::nullopt, group.now_ms));
    const Generation generation = group[1].store().row(PlaneGroup::id(1))->at.generation;
    for (const Message& message :
         {Message(Hello{RouterId{2}}), Message(Pull{1, RouterId{1}, generation, 10})}) {
        group[1].receive(9, encode(message, cluster_hash("posthaste")), group.now_ms);
    }
    FrameReader frames(cluster_hash("posthaste"));
    frames.add(group[1].take_output(9, kFrameBytesMax, group.now_ms));
    std::optional<std::uint64_t> from;
    for (auto frame = frames.next(); frame && *frame; frame = frames.next()) {
        const auto message = decode((*frame)->kind, (*frame)->body);
        const auto* const begin = std::get_if<RangeBegin>(&*message);
        from = begin != nullptr ? begin->from : from;
    }
    EXPECT_EQ(from, 10U);
}

}  // namespace

}  // namespace posthaste::controlplane
