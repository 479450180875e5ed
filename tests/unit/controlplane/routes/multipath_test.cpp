// SPDX-License-Identifier: BSD-3-Clause
// Several paths to one router: the source ports of tests, the choice of paths, and the spread.
#include <gtest/gtest.h>

#include <array>
#include <functional>
#include <map>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "controlplane/routes/path_set.h"
#include "controlplane/routes/rebalancing.h"

namespace posthaste::controlplane {
namespace {

// One path through a group of links.
struct SweptPath {
    explicit SweptPath(std::uint64_t session = 1, bool is_spare = false) : tests(session) {
        const Path path{5, 700, true, true, is_spare};
        tests.set_paths(std::span(&path, 1), now_ms);
    }

    void pass(std::uint64_t ms, const std::function<bool(std::uint16_t port)>& is_lost) {
        for (const std::uint64_t end_ms = now_ms + ms; now_ms < end_ms; ++now_ms) {
            for (const PathTests::Test& test : tests.take_due(now_ms)) {
                times.push_back(now_ms);
                if (!is_lost(test.udp_source)) {
                    tests.take_answer(tests.session(), test.number, now_ms);
                }
            }
            for (const PathTests::Change& change : tests.take_changes()) {
                downs += change.now == PathState::down ? 1 : 0;
                partials += change.is_partial == true ? 1 : 0;
            }
        }
    }

    PathTests tests;
    std::uint64_t now_ms = 1'000;
    std::vector<std::uint64_t> times;
    unsigned downs = 0;
    unsigned partials = 0;
};

bool loses_nothing(std::uint16_t /*port*/) {
    return false;
}

TEST(port_sweep, finds_each_dead_member_of_a_group_and_a_port_that_works) {
    for (const unsigned members : {2U, 4U, 8U}) {
        for (unsigned dead = 0; dead < members; ++dead) {
            const auto is_lost = [&](std::uint16_t port) { return port % members == dead; };
            SweptPath path(members * 8 + dead);
            path.pass(1'000, loses_nothing);
            path.pass(members * 1'500, is_lost);
            const std::uint16_t working = path.tests.working_port(5);
            ASSERT_GE(working, PortSweep::kFirstPort) << dead << " of " << members;
            EXPECT_FALSE(is_lost(working));
            path.pass(10'000, is_lost);
            EXPECT_EQ(path.tests.working_port(5), working);
            EXPECT_EQ(path.tests.silence_of(5, path.now_ms), Silence::none);
            path.pass(1'500, loses_nothing);
            EXPECT_EQ(path.tests.working_port(5), 0);
            EXPECT_EQ(path.partials, 1U);
            EXPECT_EQ(path.downs, 0U);
        }
    }
}

TEST(port_sweep, takes_neither_random_loss_nor_an_outage_for_a_dead_member) {
    SweptPath path;
    std::mt19937 random(1);
    path.pass(600'000, [&random](std::uint16_t) { return random() % 5 == 0; });
    EXPECT_EQ(path.downs, 0U);
    path.pass(5'000, [](std::uint16_t) { return true; });
    path.pass(100, loses_nothing);
    EXPECT_TRUE(path.tests.is_up(5));
    EXPECT_EQ(path.downs, 1U);
    EXPECT_EQ(path.partials, 0U);
}

TEST(path_tests, intervals_vary_by_a_quarter) {
    SweptPath path;
    path.pass(60'000, loses_nothing);
    std::set<std::uint64_t> intervals;
    for (std::size_t i = 1; i < path.times.size(); ++i) {
        intervals.insert(path.times[i] - path.times[i - 1]);
    }
    EXPECT_EQ(*intervals.begin(), 132U);
    EXPECT_EQ(*intervals.rbegin(), 168U);
}

TEST(path_tests, a_spare_path_that_never_answered_is_tested_once_a_second) {
    SweptPath path(1, true);
    path.pass(60'000, [](std::uint16_t) { return true; });
    EXPECT_LE(path.times.size(), 75U);
    path.pass(1'300, loses_nothing);
    EXPECT_TRUE(path.tests.is_up(5));
}

constexpr PathFacts kPrompt{.state = PathState::up, .is_prompt = true};
constexpr PathFacts kLate{.state = PathState::up};
constexpr PathFacts kSilent{.state = PathState::up, .is_silent = true};
constexpr PathFacts kPartial{.state = PathState::up, .is_prompt = true, .working_port = 50'000};
constexpr PathFacts kDead{.state = PathState::down};
constexpr PathFacts kNoLink{.state = PathState::down, .has_link = false};
constexpr PathFacts kNoTests{.is_tested = false};

// Two uplinks and two addresses: the straight paths, then the crossed ones.
struct FourPaths {
    FourPaths() {
        std::vector<RouterPath> paths;
        for (const auto& [port, far] : {std::pair{0, 0}, {1, 1}, {1, 0}, {0, 1}}) {
            const auto ip = [](int last) {
                return routing::IpAddress{{10, 0, 0, static_cast<std::uint8_t>(last)},
                                          routing::Family::ipv4};
            };
            paths.push_back({{static_cast<std::uint16_t>(port), ip(10 + far), ip(port)},
                             static_cast<std::uint16_t>(paths.size())});
        }
        set.replace(paths);
    }

    // A letter for each path: u in use, m missed, - neither.
    std::string choose(std::array<PathFacts, 4> facts, bool by_address = false) {
        set.choose(facts, ++generation);
        std::string text;
        for (const RouterPath& path : set.all()) {
            text += set.is_missed(path, by_address) ? 'm' : path.in_use() ? 'u' : '-';
        }
        return text;
    }

    PathSet set;
    std::uint32_t generation = 0;
};

TEST(path_set, uses_the_first_path_until_some_answer_and_then_those) {
    FourPaths four;
    EXPECT_EQ(four.choose({}), "u---");
    EXPECT_EQ(four.choose({PathFacts{}, kPrompt, {}, {}}), "-u--");
    EXPECT_EQ(four.choose({kPrompt, kPrompt, kDead, kDead}), "uu--");
    EXPECT_EQ(four.set.generation_to_spread(), 3U);
    EXPECT_EQ(four.choose({kDead, kDead, kDead, kDead}), "mmmm");
    EXPECT_FALSE(four.set.has_way());
}

TEST(path_set, leaves_a_silent_path_only_while_another_one_answers) {
    FourPaths four;
    EXPECT_EQ(four.choose({kPrompt, kPrompt, kDead, kDead}), "uu--");
    EXPECT_EQ(four.choose({kSilent, kLate, kDead, kDead}), "uu--") << "the router may pause";
    EXPECT_EQ(four.choose({kSilent, kPrompt, kDead, kDead}), "-u--");
    EXPECT_EQ(four.set.direct().adjacency, 1);
    EXPECT_EQ(four.choose({kSilent, kLate, kDead, kDead}), "-u--");
    EXPECT_EQ(four.choose({kPrompt, kPrompt, kDead, kDead}), "uu--");
}

TEST(path_set, uses_a_partial_path_only_if_no_other_is_whole) {
    FourPaths four;
    EXPECT_EQ(four.choose({kPartial, kPrompt, kDead, kDead}), "-u--");
    EXPECT_EQ(four.choose({kPartial, kSilent, kDead, kDead}), "u---");
}

TEST(path_set, misses_a_path_that_worked_or_whose_next_hop_has_no_other) {
    EXPECT_EQ(FourPaths().choose({kPrompt, kDead, kDead, kDead}), "umm-");
    EXPECT_EQ(FourPaths().choose({kPrompt, kDead, kPrompt, kDead}), "u-u-");
    EXPECT_EQ(FourPaths().choose({kPrompt, kDead, kPrompt, kDead}, true), "umum");
    FourPaths four;
    EXPECT_EQ(four.choose({kPrompt, kPrompt, kPrompt, kPrompt}), "uuuu");
    EXPECT_EQ(four.choose({kPrompt, kPrompt, kDead, kDead}), "uumm");
    four.set.forget_outages();
    EXPECT_EQ(four.choose({kPrompt, kPrompt, kDead, kDead}), "uu--");
}

TEST(path_set, follows_the_links_where_tests_are_off) {
    FourPaths four;
    EXPECT_EQ(four.choose({kNoTests, kNoTests, kNoTests, kNoTests}), "u---");
    EXPECT_EQ(four.choose({kNoLink, kNoTests, kNoTests, kNoLink}), "mu-m");
    EXPECT_TRUE(four.set.has_way());
    EXPECT_EQ(four.choose({kNoTests, kNoTests, kNoTests, kNoTests}), "u---");
}

std::uint64_t hash_of_conversation(std::uint64_t id) {
    routing::WireHeader header{};
    header.conversation = id;
    return dataplane::conversation_hash(header);
}

TEST(path_spread, is_even_and_a_lost_path_moves_only_its_own_conversations) {
    constexpr unsigned kConversations = 40'000;
    for (const unsigned count : {2U, 3U, 4U, 16U}) {
        std::vector<dataplane::SpreadPath> paths;
        while (paths.size() < count) {
            paths.emplace_back(static_cast<std::uint16_t>(paths.size()), 1);
        }
        std::map<std::uint16_t, double> shares;
        unsigned moved_without_need = 0;
        for (unsigned id = 0; id < kConversations; ++id) {
            const std::uint64_t hash = hash_of_conversation(id);
            const std::uint16_t before = dataplane::best_path(paths, hash);
            shares[before] += 1.0 * count / kConversations;
            const std::uint16_t after = dataplane::best_path(std::span(paths).subspan(1), hash);
            moved_without_need += before != 0 && after != before ? 1 : 0;
        }
        EXPECT_EQ(moved_without_need, 0U);
        ASSERT_EQ(shares.size(), count);
        for (const auto& [path, share] : shares) {
            EXPECT_NEAR(share, 1.0, 0.08) << path << " of " << count;
        }
    }
}

TEST(rebalancing, a_conversation_moves_to_a_new_path_only_after_a_pause) {
    const std::vector<dataplane::SpreadPath> paths = {{7, 1}, {8, 2}};
    std::vector<std::uint64_t> movers;
    for (std::uint64_t id = 0; movers.size() < 2; ++id) {
        if (dataplane::best_path(paths, hash_of_conversation(id)) == 8) {
            movers.push_back(hash_of_conversation(id));
        }
    }
    Rebalancing rebalancing;
    rebalancing.begin(2);
    const auto buckets = rebalancing.buckets();
    std::uint64_t now_ms = 10'000;
    EXPECT_FALSE(rebalancing.advance(now_ms)) << "workers do not have the new path yet";
    rebalancing.note_published(now_ms);
    for (; now_ms < 12'000; now_ms += Rebalancing::kPauseMs - 10) {
        ASSERT_FALSE(rebalancing.advance(now_ms));
        ASSERT_EQ(buckets->choose(paths, movers[0]), 7);
    }
    EXPECT_EQ(buckets->choose(paths, movers[1]), 8) << "it has been quiet";
    EXPECT_EQ(buckets->choose(std::span(paths).subspan(1), movers[0]), 8) << "the only path";
    EXPECT_FALSE(rebalancing.advance(now_ms + Rebalancing::kPauseMs));
    EXPECT_TRUE(rebalancing.advance(now_ms + 2 * Rebalancing::kPauseMs));
    EXPECT_EQ(buckets->choose(paths, movers[0]), 8);
    EXPECT_EQ(rebalancing.buckets(), nullptr);
}

}  // namespace
}  // namespace posthaste::controlplane
