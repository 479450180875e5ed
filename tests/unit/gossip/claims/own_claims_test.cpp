// SPDX-License-Identifier: BSD-3-Clause
#include "gossip/claims/own_claims.h"

#include <gtest/gtest.h>

#include <string>

#include "tests/support/claims_scene.h"
#include "tests/support/hash_key.h"
#include "tests/support/numbered_id.h"
#include "tests/support/store_damage.h"

namespace {

using namespace posthaste::gossip::claims;
using posthaste::support::hash_key;
using posthaste::support::numbered_id;

StoreOptions room_for(std::uint32_t records) {
    StoreOptions options;
    options.limits.records_max = records;
    return options;
}

Attachment attached_with(const char* name) {
    return {.offers = {*posthaste::routing::offer_from_text(name)}};
}

TEST(own_claims, a_full_store_refuses_what_is_new_and_takes_what_has_its_records) {
    ClaimStore store(room_for(3), RouterId{1}, {1, 1}, hash_key(1));
    OwnClaims own(store, {});
    ASSERT_TRUE(own.attach(numbered_id(1), attached_with("a/b"), 0));
    ASSERT_TRUE(own.attach(numbered_id(2), attached_with("a/b"), 0));
    ASSERT_EQ(store.room(), 0U);
    EXPECT_EQ(own.attach(numbered_id(1), attached_with("a/b"), 1), AttachOutcome::refreshed);
    Attachment draining = attached_with("a/b");
    draining.state = posthaste::routing::AgentState::draining;
    EXPECT_EQ(own.attach(numbered_id(1), draining, 1), AttachOutcome::changed);
    EXPECT_EQ(own.attach(numbered_id(2), {}, 1), AttachOutcome::changed);
    const auto before = *store.row(RouterId{1});
    EXPECT_EQ(own.attach(numbered_id(3), attached_with("a/b"), 2).error(), Refusal::store_full);
    EXPECT_EQ(own.attach(numbered_id(2), attached_with("c/d"), 2).error(), Refusal::store_full);
    EXPECT_EQ(*store.row(RouterId{1}), before);
}

TEST(own_claims, a_router_leaves_capability_sets_for_those_with_fewer) {
    StoreOptions options = room_for(100);
    options.limits.sets.sets_max = 8;
    ClaimStore store(options, RouterId{1}, {1, 1}, hash_key(1));
    OwnClaims own(store, {});
    for (std::uint32_t number = 1; number <= 6; ++number) {
        const std::string name = "a/" + std::to_string(number);
        ASSERT_TRUE(own.attach(numbered_id(number), attached_with(name.c_str()), 0)) << number;
    }
    EXPECT_EQ(own.attach(numbered_id(7), attached_with("a/7"), 0).error(), Refusal::sets_full);
    EXPECT_TRUE(own.attach(numbered_id(7), attached_with("a/1"), 0));
    EXPECT_TRUE(store.sets().has_room(2, 100)) << "for other routers";
}

TEST(own_claims, a_full_store_takes_back_what_is_gone_and_not_yet_forgotten) {
    ClaimStore store(room_for(2), RouterId{1}, {1, 1}, hash_key(1));
    OwnClaims own(store, {});
    ASSERT_TRUE(own.attach(numbered_id(1), attached_with("a/b"), 0));
    ASSERT_TRUE(own.detach(numbered_id(1), 0));
    ASSERT_EQ(store.room(), 0U);
    EXPECT_EQ(own.refusal_of(numbered_id(2), {}, 0), Refusal::store_full);
    EXPECT_EQ(own.attach(numbered_id(1), attached_with("a/b"), 0), AttachOutcome::attached);
    EXPECT_TRUE(StoreDamage::is_whole(store, RouterId{1}));
}

TEST(own_claims, an_agent_that_was_at_a_dead_router_begins_one_new_session) {
    ClaimStore store(room_for(100), RouterId{1}, {1, 1}, hash_key(1));
    OwnClaims own(store, {});
    const auto agent = numbered_id(1);
    ASSERT_TRUE(own.attach(agent, {}, 1'000));
    ASSERT_FALSE(own.begins_anew(agent, 1'000));
    Entry there = posthaste::support::claim_entry(1, 1, 7);
    there.body.sticky = true;
    there.body.epoch = 9;
    there.body.since = std::uint64_t{2'000} << 16;
    ASSERT_TRUE(posthaste::support::put_snapshot(store, RouterId{2}, {{1, 1}, 1}, {there}));
    store.set_eligible(RouterId{2}, false);
    EXPECT_TRUE(own.begins_anew(agent, 3'000));
    ASSERT_TRUE(own.attach(agent, {.new_session = true}, 3'000));
    EXPECT_FALSE(own.begins_anew(agent, 3'000)) << "although the other claim would still win";
    there.version = 2;
    there.body.since = std::uint64_t{1} << 62;
    ASSERT_TRUE(posthaste::support::put_snapshot(store, RouterId{2}, {{1, 1}, 2}, {there}));
    store.set_eligible(RouterId{2}, false);
    EXPECT_FALSE(own.begins_anew(agent, 3'000)) << "its clock is wrong, so its time means nothing";
}

TEST(claim_table, a_mark_stays_until_the_last_record_of_its_key_is_gone) {
    ClaimTable table(10, hash_key(1));
    const std::uint32_t first = table.insert(numbered_id(1), 1);
    const std::uint32_t second = table.insert(numbered_id(1), 2);
    const std::uint32_t other = table.insert(numbered_id(2), 1);
    table.marked(0).insert(first);
    table.erase(first);
    EXPECT_TRUE(table.marked(0).contains(second));
    EXPECT_FALSE(table.marked(1).contains(second));
    table.erase(other);
    EXPECT_EQ(table.marked(0).size(), 1U);
    table.erase(second);
    EXPECT_EQ(table.marked(0).size(), 0U);
}

constexpr posthaste::routing::Fingerprint kAgentKey{{1}};

// Router 2 claims the agent with this key.
void claim_elsewhere(ClaimStore& store, std::uint32_t epoch, std::uint64_t since_ms) {
    Entry there = posthaste::support::claim_entry(1, 1);
    there.body.epoch = epoch;
    there.body.since = since_ms << 16;
    there.body.owner = kAgentKey;
    ASSERT_TRUE(posthaste::support::put_snapshot(store, RouterId{2}, {{1, 1}, 1}, {there}));
    store.set_eligible(RouterId{2}, true);
}

TEST(own_claims, a_new_session_with_a_key_is_not_outranked_by_the_epoch_of_an_earlier_one) {
    ClaimStore store(room_for(100), RouterId{1}, {1, 1}, hash_key(1));
    OwnClaims own(store, {});
    claim_elsewhere(store, 3, 1'000);
    ASSERT_TRUE(own.attach(numbered_id(1), {.new_session = true, .owner = kAgentKey}, 2'000));
    EXPECT_FALSE(own.is_over(numbered_id(1)));
    ASSERT_TRUE(own.attach(numbered_id(1), {.owner = kAgentKey}, 3'000));
    EXPECT_FALSE(own.is_over(numbered_id(1))) << "a refresh keeps the epoch";
}

TEST(own_claims, a_stopped_session_ends_for_a_later_one_with_its_key) {
    ClaimStore store(room_for(100), RouterId{1}, {1, 1}, hash_key(1));
    OwnClaims own(store, {});
    const Attachment dead{
        .state = posthaste::routing::AgentState::stopped, .epoch = 3, .owner = kAgentKey};
    ASSERT_TRUE(own.attach(numbered_id(1), dead, 1'000));
    claim_elsewhere(store, 0, 2'000);
    EXPECT_TRUE(own.is_over(numbered_id(1)));
    const std::vector agents{numbered_id(1)};
    own.note_changes(agents, 2'000);
    EXPECT_EQ(own.take_superseded(2'000), agents) << "without a grace time";
}

TEST(own_claims, a_superseded_session_does_not_return_when_the_agent_drains_at_its_new_router) {
    ClaimStore store(room_for(100), RouterId{1}, {1, 1}, hash_key(1));
    OwnClaims own(store, {});
    const std::vector agents{numbered_id(1)};
    ASSERT_TRUE(own.attach(numbered_id(1), {.owner = kAgentKey}, 1'000));
    claim_elsewhere(store, 1, 2'000);
    own.note_changes(agents, 2'000);
    ASSERT_TRUE(own.take_superseded(2'100).empty());

    Entry drained = *store.find(RouterId{2}, numbered_id(1));
    drained.body.state = posthaste::routing::AgentState::draining;
    drained.version = 2;
    ASSERT_TRUE(posthaste::support::put_snapshot(store, RouterId{2}, {{1, 1}, 2}, {drained}));
    own.note_changes(agents, 2'200);
    EXPECT_TRUE(own.is_over(numbered_id(1)));
    EXPECT_EQ(own.take_superseded(2'200), agents);
}

}  // namespace
