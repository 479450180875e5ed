// SPDX-License-Identifier: BSD-3-Clause
#include "gossip/membership/rivals.h"

#include <gtest/gtest.h>

#include "gossip/membership/address.h"
#include "tests/support/member_world.h"

namespace posthaste::gossip::membership {
namespace {

// Members that may move. The first is the seed of the others.
class MovingWorld : public test::MemberWorld {
  public:
    MovingWorld(std::uint64_t seed, std::size_t count) : MemberWorld(seed, Layer::serf) {
        for (Number number = 0; number < count; ++number) {
            add_named(number);
        }
        run(5'000);
    }

    // One more member at a new address, with the name of `number`.
    Number add_named(Number number) {
        MembershipOptions options = options_of(size());
        options.name = name_of(number);
        options.members_move = true;
        options.seeds = {address_of(0)};
        return add(options);
    }

    // Whether all that run have the member with the name of `number` alive at the address of `at`.
    bool all_have(Number number, Number at) {
        for (Number who = 0; who < size(); ++who) {
            const auto member = look(who).state->member(name_of(number));
            if (look(who).up && (!member || member->status != MemberStatus::alive ||
                                 member->address != address_of(at))) {
                return false;
            }
        }
        return true;
    }

    std::size_t count_all(MemberEventKind kind) {
        std::size_t count = 0;
        for (Number who = 0; who < size(); ++who) {
            count += count_events(who, kind);
        }
        return count;
    }
};

TEST(rivals, a_crashed_member_returns_at_another_address_once_the_old_one_has_failed) {
    for (std::uint64_t seed = 1; seed <= 20; ++seed) {
        SCOPED_TRACE(seed);
        MovingWorld world(seed, seed % 2 == 0 ? 3 : 9);
        world.crash(2);
        world.run(seed * 200);
        const auto moved = world.add_named(2);
        ASSERT_TRUE(world.run_until([&] { return world.all_have(2, moved); }, 12'000));
        const std::size_t failures = world.count_all(MemberEventKind::failed);
        world.run(40'000);
        EXPECT_TRUE(world.all_have(2, moved));
        EXPECT_EQ(world.count_all(MemberEventKind::failed), failures);
        EXPECT_EQ(world.count_all(MemberEventKind::name_conflict), 0U);
        EXPECT_EQ(world.count_all(MemberEventKind::lost_name), 0U);
    }
}

TEST(rivals, a_failed_member_returns_at_another_address_at_once) {
    MovingWorld world(1, 3);
    world.crash(2);
    ASSERT_TRUE(world.run_until(
        [&] { return world.status(0, 2) == "failed" && world.status(1, 2) == "failed"; }, 30'000));
    const auto moved = world.add_named(2);
    EXPECT_TRUE(world.run_until([&] { return world.all_have(2, moved); }, 1'500));
}

TEST(rivals, a_ping_reveals_a_new_or_moved_member_whose_gossip_was_missed) {
    for (const MovingWorld::Number name : {2U, 3U}) {
        SCOPED_TRACE(name);
        MovingWorld world(1, 3);
        world.crash(2);
        world.run(15'000);
        ASSERT_EQ(world.status(1, 2), "failed");
        bool hears_gossip = false;
        world.passes_stream = [](auto from, auto to) { return from != 1 && to != 1; };
        world.passes_datagram = [&](auto, auto to) { return hears_gossip || to != 1; };
        const auto added = world.add_named(name);
        world.run(1'500);
        ASSERT_FALSE(world.all_have(name, added));
        hears_gossip = true;
        EXPECT_TRUE(world.run_until([&] { return world.all_have(name, added); }, 5'000));
    }
}

TEST(rivals, a_late_message_from_before_the_failure_moves_nobody) {
    MovingWorld world(1, 3);
    world.crash(2);
    ASSERT_TRUE(world.run_until([&] { return world.status(0, 2) == "failed"; }, 30'000));
    const SocketAddress other = MovingWorld::address_of(7);
    world.inject(0,
                 1,
                 Alive{.incarnation = world.incarnation(0, 2),
                       .node = MovingWorld::name_of(2),
                       .address = address_bytes_of(other),
                       .port = other.port,
                       .meta = {},
                       .versions = MovingWorld::versions()});
    EXPECT_EQ(world.status(0, 2), "failed");
}

TEST(rivals, two_members_that_run_with_one_name_are_a_conflict) {
    MovingWorld world(1, 3);
    const auto clone = world.add_named(2);
    std::size_t datagrams = 0;
    world.passes_datagram = [&datagrams](auto, auto) { return ++datagrams < 5'000; };
    world.run(60'000);
    EXPECT_LT(datagrams, 5'000U) << "the two answer each other without end";
    EXPECT_GE(world.count_events(0, MemberEventKind::name_conflict), 1U);
    EXPECT_GE(world.count_events(clone, MemberEventKind::name_conflict), 1U);
    EXPECT_EQ(world.count_events(2, MemberEventKind::lost_name), 0U);
    world.crash(clone);
    EXPECT_TRUE(world.all_have(2, 2));
}

TEST(rivals, an_old_rival_is_no_successor) {
    Rivals rivals;
    Alive message{};
    message.node = "box";
    EXPECT_NE(rivals.note(message, 1'000), nullptr);
    EXPECT_EQ(rivals.note(message, 1'000), nullptr) << "pinged just now";
    EXPECT_TRUE(rivals.take("box", 999 + Rivals::kKeptMs));
    EXPECT_FALSE(rivals.take("box", 1'000)) << "taken once";
    EXPECT_NE(rivals.note(message, 1'000), nullptr);
    EXPECT_FALSE(rivals.take("box", 1'000 + Rivals::kKeptMs));
}

}  // namespace
}  // namespace posthaste::gossip::membership
