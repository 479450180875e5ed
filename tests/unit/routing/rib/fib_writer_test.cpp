// SPDX-License-Identifier: BSD-3-Clause
// Goal: the Fib has what the Rib and the claims say, within its room. Method: claims that a test
// sets by hand, and a Fib that is a map.
#include "routing/rib/fib_writer.h"

#include <gtest/gtest.h>

#include <map>
#include <set>

#include "tests/support/rib_fixture.h"

namespace posthaste::routing {
namespace {

using support::endpoint;
using support::id_of;
using support::registered_agent;

class fib_writer : public testing::Test, public ClaimResolver {
  protected:
    fib_writer() { writer.follow(*this); }

    AgentRoute resolve(const AgentId& agent,
                       const AgentRecord* session,
                       const RouteRecord* route) override {
        const auto claim = claims.find(agent);
        if (claim == claims.end()) {
            return {.source = session != nullptr ? RouteSource::session
                              : route != nullptr ? RouteSource::static_route
                                                 : RouteSource::none};
        }
        AgentRoute target = claim->second;
        target.masked = fib.mask.out(target.router);
        return target;
    }

    OfferList offers_of(const AgentId& agent, std::size_t before) override {
        const auto offered = offers.find(agent);
        return offered == offers.end()
                   ? OfferList()
                   : rib.claimed_offers(1, offered->second, before).value_or(OfferList());
    }

    void must_wait(const AgentId& agent) override { waiting.insert(agent); }

    void claim(std::uint8_t number, std::uint16_t router = 2) {
        claims[id_of(number)] = {.source = RouteSource::claim,
                                 .router = router,
                                 .adjacency = static_cast<std::uint16_t>(router + 5)};
        EXPECT_TRUE(writer.write(id_of(number)));
    }

    void unclaim(std::uint8_t number) {
        claims.erase(id_of(number));
        EXPECT_TRUE(writer.write(id_of(number)));
    }

    void add(std::uint8_t number) {
        ASSERT_TRUE(rib.register_agent(registered_agent(number), 7));
        EXPECT_TRUE(writer.write_changes());
    }

    [[nodiscard]] bool has(std::uint8_t number) const { return fib.find(id_of(number)) != nullptr; }

    Rib rib{{.routes_max = 3, .names_max = 4, .providers_max = 8}, support::hash_key(1)};
    support::MapFib fib;
    FibWriter writer{rib, fib};
    std::map<AgentId, AgentRoute> claims;
    std::map<AgentId, std::vector<Offer>> offers;
    std::set<AgentId> waiting;
    std::vector<OfferList> kept;
};

TEST_F(fib_writer, a_claim_is_a_route_as_long_as_it_is_there) {
    claim(1);
    const FibEntry* const entry = fib.find(id_of(1));
    ASSERT_NE(entry, nullptr);
    EXPECT_EQ(entry->kind, RouteKind::remote);
    EXPECT_EQ(entry->router, 2);
    EXPECT_EQ(entry->endpoint.adjacency, 7);
    EXPECT_EQ(writer.claims_to(2), 1U);
    EXPECT_TRUE(writer.uses(7));
    claim(1, 3);
    EXPECT_EQ(writer.claims_to(2), 0U);
    EXPECT_FALSE(writer.uses(7));
    EXPECT_EQ(writer.claims_to(3), 1U);
    unclaim(1);
    EXPECT_FALSE(has(1));
    EXPECT_EQ(writer.agents(), 0U);
    EXPECT_EQ(writer.claims_to(3), 0U);
}

TEST_F(fib_writer, a_session_replaces_a_claim_in_one_step_and_keeps_its_agent_slot) {
    claim(1);
    const std::uint32_t agent_slot = fib.find(id_of(1))->agent_slot;
    claims.clear();
    add(1);
    EXPECT_EQ(fib.find(id_of(1))->kind, RouteKind::local);
    EXPECT_EQ(fib.find(id_of(1))->agent_slot, agent_slot);
    EXPECT_EQ(writer.claims(), 0U);
}

TEST_F(fib_writer, a_session_that_stopped_stays_a_source_and_says_where_the_agent_runs) {
    add(1);
    ASSERT_TRUE(rib.set_state(id_of(1), AgentState::stopped));
    claims[id_of(1)] = {.source = RouteSource::session, .router = 4};
    EXPECT_TRUE(writer.write_changes());
    const FibEntry* const entry = fib.find(id_of(1));
    EXPECT_EQ(entry->kind, RouteKind::local);
    EXPECT_EQ(entry->state, AgentState::stopped);
    EXPECT_EQ(entry->router, 4);
    EXPECT_EQ(writer.claims_to(4), 1U) << "the router's number must stay its own";
    unclaim(1);
    EXPECT_EQ(fib.find(id_of(1))->router, kNoRouter);
    EXPECT_EQ(writer.claims_to(4), 0U);
}

TEST_F(fib_writer, what_did_not_change_is_not_written) {
    claim(1);
    const std::uint32_t version = fib.find(id_of(1))->version;
    claim(1);
    EXPECT_EQ(fib.find(id_of(1))->version, version);
    EXPECT_EQ(writer.claims_written(), 1U);
}

TEST_F(fib_writer, without_a_free_entry_the_rest_waits_in_order) {
    for (std::uint8_t number = 1; number <= 3; ++number) {
        ASSERT_TRUE(rib.register_agent(registered_agent(number), 7));
    }
    fib.free_entries = 1;
    EXPECT_FALSE(writer.write_changes());
    EXPECT_TRUE(writer.is_behind());
    EXPECT_TRUE(has(1));
    EXPECT_FALSE(has(2));
    fib.free_entries = 10;
    EXPECT_TRUE(writer.write_changes());
    EXPECT_TRUE(has(3));
    EXPECT_FALSE(writer.is_behind());
}

TEST_F(fib_writer, claims_wait_for_room_and_give_theirs_to_agents_here) {
    for (std::uint8_t number = 1; number <= 4; ++number) {
        claim(number);
    }
    EXPECT_FALSE(has(4));
    EXPECT_EQ(waiting, std::set{id_of(4)});
    EXPECT_FALSE(writer.has_room());
    add(5);
    EXPECT_TRUE(has(5));
    EXPECT_EQ(writer.agents(), 3U);
    EXPECT_EQ(waiting.size(), 2U) << "one had to go";
    EXPECT_EQ(writer.displaced(), 1U);
    ASSERT_TRUE(rib.set_route({.agent = id_of(6), .router = 3}, 0));
    EXPECT_TRUE(writer.write_changes());
    EXPECT_TRUE(has(6));
    add(7);
    EXPECT_EQ(writer.claims(), 0U);
    EXPECT_FALSE(rib.register_agent(registered_agent(8), 7)) << "no claim is left";
}

TEST_F(fib_writer, an_agent_here_that_is_reached_elsewhere_keeps_its_place) {
    add(1);
    claim(1);
    claim(2);
    add(3);
    add(4);
    EXPECT_TRUE(has(1));
    EXPECT_FALSE(has(2));
    EXPECT_EQ(writer.agents(), 3U);
}

TEST_F(fib_writer, claims_at_routers_that_are_out_give_way_first_even_to_claims) {
    claim(1);
    claim(2, 3);
    claim(3);
    fib.mask.set_out(3, true);
    claim(2, 3);
    EXPECT_TRUE(has(2)) << "it works again when the router returns";
    EXPECT_TRUE(writer.has_room());
    claim(4);
    EXPECT_TRUE(has(4));
    EXPECT_FALSE(has(2));
    EXPECT_FALSE(writer.has_room());
    unclaim(4);
    claim(2, 3);
    EXPECT_FALSE(has(2)) << "nobody can use it now";
}

TEST_F(fib_writer, claims_of_a_router_with_many_give_way_to_those_of_one_with_few) {
    claim(1);
    claim(2);
    claim(3);
    claim(4, 3);
    EXPECT_TRUE(has(4));
    EXPECT_EQ(writer.claims_to(2), 2U);
    claim(5, 3);
    EXPECT_FALSE(has(5)) << "the routers have equal shares, but for one agent";
    claim(6);
    EXPECT_FALSE(has(6));
    EXPECT_EQ(waiting.size(), 3U);
}

TEST_F(fib_writer, offers_follow_the_agent) {
    auto here = registered_agent(1);
    here.offers = {{.text = "here"}, {.text = "both"}};
    ASSERT_TRUE(rib.register_agent(here, 0));
    EXPECT_TRUE(writer.write_changes());
    EXPECT_EQ(writer.take_offer_changes().size(), 2U);
    offers[id_of(1)] = {{.text = "both"}, {.text = "there"}};
    claim(1);
    std::map<std::string, std::uint16_t> now;
    for (const OfferChange& change : writer.take_offer_changes()) {
        now[rib.names().at(change.number).text] = change.remove ? 0 : change.provider.router;
    }
    EXPECT_EQ(now, (std::map<std::string, std::uint16_t>{{"here", 0}, {"both", 2}, {"there", 2}}));
    EXPECT_EQ(rib.offers_held(), 4U);
    ASSERT_TRUE(rib.deregister_agent(id_of(1), nullptr));
    EXPECT_TRUE(writer.write_changes());
    EXPECT_TRUE(writer.take_offer_changes().empty()) << "they were not shown";
    unclaim(1);
    EXPECT_EQ(writer.take_offer_changes().size(), 2U);
    EXPECT_EQ(rib.offers_held(), 0U);
    EXPECT_EQ(rib.names_held(), 0U);
}

TEST_F(fib_writer, a_claim_that_is_not_shown_holds_no_names) {
    offers[id_of(4)] = {{.text = "there"}};
    fib.free_entries = 0;
    claims[id_of(4)] = {.source = RouteSource::claim, .router = 2, .adjacency = 7};
    EXPECT_FALSE(writer.write(id_of(4)));
    fib.free_entries = 10;
    for (std::uint8_t number = 1; number <= 3; ++number) {
        claim(number);
    }
    EXPECT_TRUE(writer.write(id_of(4)));
    EXPECT_FALSE(has(4));
    EXPECT_EQ(rib.names().count(), 0U) << "nobody would free them";
}

TEST_F(fib_writer, claims_may_fill_the_tables_and_agents_here_still_have_a_quarter) {
    const auto fits = [this](std::uint64_t key, std::vector<Offer> wanted, std::size_t before = 0) {
        auto held = rib.claimed_offers(key, wanted, before);
        if (held) {
            kept.push_back(std::move(*held));
            rib.count_claimed_offers(2, before, false);
            rib.count_claimed_offers(2, wanted.size(), true);
        }
        return held.has_value();
    };
    EXPECT_TRUE(fits(1, {{.text = "a"}, {.text = "b"}, {.text = "c"}}));
    EXPECT_TRUE(fits(1, {{.text = "a"}, {.text = "b"}, {.text = "c"}}));
    EXPECT_EQ(kept[0].begin(), kept[1].begin()) << "shared";
    EXPECT_TRUE(fits(2, {{.text = "x"}})) << "a fourth name of four";
    EXPECT_FALSE(fits(3, {{.text = "y"}})) << "a fifth name";
    EXPECT_TRUE(fits(2, {{.text = "x"}})) << "an eighth provider";
    EXPECT_FALSE(fits(2, {{.text = "x"}})) << "a ninth provider";
    EXPECT_TRUE(fits(1, {{.text = "a"}, {.text = "b"}, {.text = "c"}}, 3)) << "as many as before";
    auto here = registered_agent(1);
    here.offers = {{.text = "d"}, {.text = "a"}};
    EXPECT_TRUE(rib.register_agent(here, 0));
    kept.clear();
    EXPECT_EQ(rib.names_held(), 2U);
}

}  // namespace
}  // namespace posthaste::routing
