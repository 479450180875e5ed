// SPDX-License-Identifier: BSD-3-Clause
// For which names router 1 lists subscribers, when it is ready, and when claims give way.
#include "controlplane/cluster/route_coverage.h"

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

class route_coverage : public testing::Test {
  protected:
    void offer(std::size_t router, routing::Offer wanted) {
        routing::Registration registration = support::local_agent(++agents);
        registration.offers = {std::move(wanted)};
        ASSERT_TRUE(cluster.enrol(router, registration));
    }

    void update() {
        for (const auto& event : std::exchange(cluster[1].events, {})) {
            if (event.kind == gossip::claims::EventKind::discovered) {
                coverage.take_answer(event);
            }
        }
        coverage.update({.now_ms = now_ms(), .claims_ms = now_ms()});
    }

    void pass(std::uint64_t ms) {
        for (const std::uint64_t until_ms = now_ms() + ms; now_ms() < until_ms;) {
            cluster.pass(10);
            update();
        }
    }

    // Router 1 hears of a position that it never reaches.
    void fall_behind(std::size_t router) {
        using namespace gossip::claims;
        DigestRow row = *cluster.planes[router].store().row(RouterId{router});
        row.at.version += 1'000'000;
        ASSERT_TRUE(cluster.planes[1].connect(99, false, std::nullopt, now_ms()));
        for (const Message& message :
             {Message(Hello{RouterId{9}}), Message(DigestRows{.answer = true, .rows = {row}})}) {
            cluster.planes[1].receive(99, encode(message, cluster_hash("posthaste")), now_ms());
        }
        cluster.planes[1].disconnect(99, now_ms());
    }

    [[nodiscard]] std::uint64_t now_ms() const { return cluster.planes.now_ms; }

    [[nodiscard]] bool knows(std::string_view name) {
        return coverage.knows_subscribers(name, now_ms());
    }

    support::RouteCluster cluster{3, 1'000, options_with_membership()};
    bool has_published = true;
    RouteCoverage coverage{{cluster.planes[1],
                            cluster[1].routes,
                            [this](std::uint64_t) { return has_published; },
                            [](std::string_view name, std::uint64_t) { return name == "lost"; }},
                           cluster.planes.now_ms};
    std::uint32_t agents = 0;
};

TEST_F(route_coverage, claims_count_only_once_their_routes_and_offers_are_installed) {
    for (int i = 0; i < 100; ++i) {
        offer(2, {.text = "news"});
    }
    has_published = false;
    cluster.turn(2);
    cluster.planes[1].set_member(support::PlaneGroup::id(2), gossip::claims::Membership::alive);
    cluster.planes.connect(1, 2);
    cluster.planes.pass(100);
    cluster.turn(1, {support::member(2)}, 0);
    while (cluster[1].writer.claims() < 100) {
        update();
        ASSERT_FALSE(coverage.has_started() || knows("news")) << cluster[1].writer.claims();
        cluster.planes.pass(10);
        cluster.turn(1, {}, 10);
    }
    pass(1'000);
    EXPECT_FALSE(coverage.has_started() || knows("news"));
    has_published = true;
    pass(10);
    EXPECT_TRUE(coverage.has_started() && knows("news"));
}

TEST_F(route_coverage, an_overflow_affects_only_the_names_that_may_be_left_out) {
    cluster.join_all();
    cluster[1].rib.set_limits({.routes_max = 4, .names_max = 1, .patterns_max = 0});
    offer(2, {.text = "fits"});
    offer(2, {.text = "no/name"});
    offer(2, {.kind = routing::OfferKind::glob, .text = "sensor/*/heat"});
    offer(2, {.text = "fits"});
    offer(2, {.text = "no/route"});
    pass(100);
    for (const char* const name : {"no/name", "no/route", "sensor/7/heat"}) {
        EXPECT_FALSE(knows(name)) << name;
    }
    for (const char* const name : {"fits", "no", "no/name/at/all", "sensors"}) {
        EXPECT_TRUE(knows(name)) << name;
    }
    offer(2, {.kind = routing::OfferKind::regex, .text = "x.*"});
    pass(100);
    EXPECT_FALSE(knows("fits")) << "a regular expression is not matched";
    EXPECT_FALSE(coverage.has_started());
    pass(RouteCoverage::kPatienceMs);
    EXPECT_TRUE(coverage.has_started());
    cluster.tell(1, support::member(2, gossip::claims::Membership::out));
    pass(100);
    EXPECT_TRUE(knows("no/name") && knows("no/route"));
    const ClusterRoutesCounts counts = cluster[1].routes.counts();
    EXPECT_EQ(counts.waiting + counts.without_offers, 0U);
}

TEST_F(route_coverage, more_capabilities_than_this_router_allows_an_agent_are_left_out_too) {
    cluster.join_all();
    cluster[1].rib.set_limits({.routes_max = 100, .capabilities_max = 0});
    offer(2, {.text = "news"});
    pass(100);
    EXPECT_FALSE(knows("news"));
    EXPECT_EQ(cluster[1].routes.counts().without_offers, 1U);
}

TEST_F(route_coverage, a_router_that_lags_for_good_is_asked_about_each_name) {
    offer(2, {.text = "there"});
    cluster.join_all();
    pass(100);
    fall_behind(2);
    pass(RouteCoverage::kLastingMs - 100);
    EXPECT_FALSE(knows("nowhere"));
    EXPECT_TRUE(coverage.lagging(now_ms()).empty());
    pass(RouteCoverage::kPatienceMs);
    EXPECT_EQ(coverage.lagging(now_ms()).size(), 1U);
    EXPECT_TRUE(coverage.has_started()) << "a later lag";
    EXPECT_FALSE(knows("nowhere") || knows("there"));
    pass(50);
    EXPECT_TRUE(knows("nowhere"));
    EXPECT_FALSE(knows("there"));
    // Now it hangs: nothing is carried any more.
    EXPECT_FALSE(knows("other"));
    cluster.planes.now_ms += 1'000;
    update();
    EXPECT_TRUE(knows("other"));
}

TEST_F(route_coverage, a_hung_router_that_nobody_has_heard_from_causes_only_short_waits) {
    cluster.join_all();
    cluster.tell(1, support::member(4));
    pass(150);
    EXPECT_TRUE(coverage.has_started());
    EXPECT_FALSE(knows("news"));
    pass(3'000);
    EXPECT_TRUE(knows("news"));
    EXPECT_EQ(coverage.overdue().size(), 1U);
}

TEST_F(route_coverage, claims_give_way_once_their_router_has_left_or_its_ids_are_free) {
    Config& config = cluster[1].config;
    GoneRouters gone(
        {cluster.planes[1], cluster[1].routes, cluster[1].rib, cluster[1].writer, config});
    for (const std::size_t router : {2U, 3U}) {
        offer(router, {.text = "name" + std::to_string(router)});
    }
    cluster.join_all();
    for (const std::size_t router : {2U, 3U}) {
        RouterMember member = support::member(router, gossip::claims::Membership::out);
        member.failed = router == 2;
        cluster.planes.cut(1, router);
        cluster.tell(1, member);
        gone.follow(member, now_ms());
        pass(100);
    }
    EXPECT_FALSE(gone.make_room(now_ms())) << "there is room";
    config.capabilities.names_max = 2;
    const auto dropped = gone.make_room(now_ms());
    ASSERT_TRUE(dropped);
    EXPECT_EQ(dropped->router, support::PlaneGroup::id(3));
    coverage.note_dropped(dropped->out_since_ms);
    pass(100);
    EXPECT_EQ(cluster[1].rib.names_held(), 1U);
    EXPECT_TRUE(knows("news"));
    EXPECT_FALSE(knows("lost")) << "its subscribers may be failing over";
    pass(3'500);
    EXPECT_TRUE(knows("lost"));
    EXPECT_FALSE(gone.make_room(now_ms())) << "the ids of a failed router are reserved";
    config.capabilities.names_max = 10'000;
    config.agents.agents_max = 1;
    EXPECT_TRUE(gone.make_room(now_ms() + config.agents.owner_hold_ms));
}

}  // namespace

}  // namespace posthaste::controlplane
