// SPDX-License-Identifier: BSD-3-Clause
// For which names router 1 lists subscribers, when it is ready, and when claims give way.
#include "controlplane/cluster/route_evidence.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "controlplane/cluster/gone_routers.h"
#include "tests/support/route_box.h"

namespace posthaste::controlplane {

namespace {

// As in a router, claims count only once the membership has reported their router.
gossip::claims::PlaneOptions options_with_membership() {
    gossip::claims::PlaneOptions options = support::PlaneGroup::small_options();
    options.store.eligible_at_first = false;
    return options;
}

class route_evidence : public testing::Test {
  protected:
    void offer(std::size_t router, routing::Offer wanted) {
        routing::Registration registration = support::local_agent(++agents);
        registration.offers = {std::move(wanted)};
        ASSERT_TRUE(cluster.enrol(router, registration));
    }

    void tell(const RouterMember& member) {
        cluster.tell(1, member);
        evidence.follow(member, now_ms());
    }

    void join_all() {
        cluster.join_all();
        for (const std::size_t router : {2U, 3U}) {
            evidence.follow(support::member(router), now_ms());
        }
    }

    void update() {
        state.note_serving(true, now_ms());
        evidence.update(now_ms(), now_ms());
        state.update(now_ms());
    }

    void pass(std::uint64_t ms) {
        for (const std::uint64_t until_ms = now_ms() + ms; now_ms() < until_ms;) {
            cluster.pass(10);
            update();
        }
    }

    [[nodiscard]] std::uint64_t now_ms() const { return cluster.planes.now_ms; }

    [[nodiscard]] bool knows(std::string_view name) {
        return state.for_list({.text = name}, true, now_ms(), now_ms()) ==
               routing::Missing::nothing;
    }

    support::RouteCluster cluster{3, 1'000, options_with_membership()};
    bool has_published = true;
    Completeness& state = cluster[1].completeness;
    RouteEvidence evidence{{cluster.planes[1],
                            cluster[1].routes,
                            cluster[1].next_hops,
                            state.cluster(),
                            [this](std::uint64_t) { return has_published; }}};
    std::uint32_t agents = 0;
};

TEST_F(route_evidence, claims_count_only_once_their_routes_and_offers_are_installed) {
    for (int i = 0; i < 100; ++i) {
        offer(2, {.text = "news"});
    }
    has_published = false;
    cluster.turn(2);
    cluster.planes[1].set_member(support::PlaneGroup::id(2), gossip::claims::Membership::alive);
    cluster.planes.connect(1, 2);
    cluster.planes.pass(100);
    cluster.turn(1, {support::member(2)}, 0);
    evidence.follow(support::member(2), now_ms());
    while (cluster[1].writer.claims() < 100) {
        update();
        ASSERT_FALSE(state.has_started() || knows("news")) << cluster[1].writer.claims();
        cluster.planes.pass(10);
        cluster.turn(1, {}, 10);
    }
    pass(1'000);
    EXPECT_FALSE(state.has_started() || knows("news"));
    has_published = true;
    pass(50);
    EXPECT_TRUE(state.has_started() && knows("news"));
}

TEST_F(route_evidence, an_overflow_affects_only_the_names_that_may_be_left_out) {
    join_all();
    cluster[1].rib.set_limits({.routes_max = 4, .names_max = 1, .patterns_max = 0});
    offer(2, {.text = "fits"});
    offer(2, {.text = "no/name"});
    offer(2, {.kind = routing::OfferKind::glob, .text = "sensor/*/heat"});
    offer(2, {.text = "fits"});
    offer(2, {.text = "no/route"});
    pass(400);
    for (const char* const name : {"no/name", "no/route", "sensor/7/heat"}) {
        EXPECT_FALSE(knows(name)) << name;
    }
    for (const char* const name : {"fits", "no", "no/name/at/all", "sensors"}) {
        EXPECT_TRUE(knows(name)) << name;
    }
    offer(2, {.kind = routing::OfferKind::regex, .text = "x.*"});
    pass(100);
    EXPECT_FALSE(knows("fits")) << "a regular expression is not matched";
    tell(support::member(2, gossip::claims::Membership::out));
    pass(100);
    EXPECT_TRUE(knows("no/name") && knows("no/route"));
    const ClusterRoutesCounts counts = cluster[1].routes.counts();
    EXPECT_EQ(counts.waiting + counts.without_offers, 0U);
}

TEST_F(route_evidence, more_capabilities_than_this_router_allows_an_agent_are_left_out_too) {
    join_all();
    cluster[1].rib.set_limits({.routes_max = 100, .capabilities_max = 0});
    offer(2, {.text = "news"});
    pass(100);
    EXPECT_FALSE(knows("news"));
    EXPECT_EQ(cluster[1].routes.counts().without_offers, 1U);
    EXPECT_FALSE(state.has_started());
    pass(Completeness::kPatienceMs);
    EXPECT_TRUE(state.has_started() && knows("other"));
}

TEST_F(route_evidence, a_quiet_peer_stays_current_and_a_cut_link_ends_that_within_a_second) {
    join_all();
    pass(400);
    for (int step = 0; step < 300; ++step) {
        pass(10);
        ASSERT_TRUE(knows("news")) << step;
    }
    cluster.planes.cut(1, 2);
    pass(1'010);
    EXPECT_FALSE(knows("news"));
    tell(support::member(2, gossip::claims::Membership::out));
    EXPECT_TRUE(knows("news"));
}

TEST_F(route_evidence, a_router_that_nobody_has_heard_from_delays_lists_but_not_readiness) {
    join_all();
    tell(support::member(4));
    pass(400);
    EXPECT_TRUE(state.has_started());
    pass(Completeness::kPatienceMs);
    EXPECT_FALSE(knows("news"));
}

TEST_F(route_evidence, claims_give_way_once_their_router_has_left_or_its_ids_are_free) {
    Config& config = cluster[1].config;
    GoneRouters gone(
        {cluster.planes[1], cluster[1].routes, cluster[1].rib, cluster[1].writer, config});
    for (const std::size_t router : {2U, 3U}) {
        offer(router, {.text = "name" + std::to_string(router)});
    }
    join_all();
    for (const std::size_t router : {2U, 3U}) {
        RouterMember member = support::member(router, gossip::claims::Membership::out);
        member.failed = router == 2;
        cluster.planes.cut(1, router);
        tell(member);
        gone.follow(member, now_ms());
        pass(100);
    }
    EXPECT_FALSE(gone.make_room(now_ms())) << "there is room";
    config.capabilities.names_max = 2;
    const auto dropped = gone.make_room(now_ms());
    ASSERT_TRUE(dropped);
    EXPECT_EQ(*dropped, support::PlaneGroup::id(3));
    pass(100);
    EXPECT_EQ(cluster[1].rib.names_held(), 1U);
    EXPECT_FALSE(gone.make_room(now_ms())) << "the ids of a failed router are reserved";
    config.capabilities.names_max = 10'000;
    config.agents.agents_max = 1;
    EXPECT_TRUE(gone.make_room(now_ms() + config.agents.owner_hold_ms));
}

}  // namespace

}  // namespace posthaste::controlplane
