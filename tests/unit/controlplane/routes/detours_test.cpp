// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/routes/detours.h"

#include <gtest/gtest.h>

#include <set>

namespace posthaste::controlplane {
namespace {

constexpr std::uint16_t kFar = 0;

// Routers that answer at once. The far one is silent.
class Fabric {
  public:
    explicit Fabric(std::size_t count) : routers(count, RouterPaths{.may_relay = true}) {
        routers[kFar] = {.silence = Silence::lasting};
    }

    void pass(std::uint64_t ms) {
        for (const std::uint64_t end_ms = now_ms + ms; now_ms < end_ms; now_ms += 25) {
            const auto questions = detours.advance(routers, now_ms);
            asked += questions.size();
            asked_at_once = std::max(asked_at_once, questions.size());
            for (const Detours::Question& question : questions) {
                const routing::DetourOffer offer{
                    label, 1'400, static_cast<std::uint32_t>(far_lives ? now_ms / 150 : 0)};
                if (!paused.contains(question.via)) {
                    detours.take_answer(
                        question,
                        reach.contains(question.via) ? std::optional(offer) : std::nullopt,
                        now_ms);
                }
            }
        }
    }

    // 0: there is no detour.
    [[nodiscard]] std::uint16_t via() const {
        return detours.detour_to(kFar).value_or(Detour{}).via;
    }

    std::vector<RouterPaths> routers;
    std::set<std::uint16_t> reach;
    std::set<std::uint16_t> paused;
    bool far_lives = true;
    std::uint16_t label = 7;
    Detours detours{1};
    std::uint64_t now_ms = 1'000'000;
    std::size_t asked = 0;
    std::size_t asked_at_once = 0;
};

TEST(detours, a_detour_is_ready_when_the_silence_lasts_and_ends_with_it) {
    Fabric fabric(3);
    fabric.reach = {2};
    fabric.routers[kFar].silence = Silence::brief;
    fabric.pass(250);
    EXPECT_EQ(fabric.via(), 0);
    EXPECT_TRUE(fabric.detours.is_heard_by_others(kFar));
    fabric.routers[kFar].silence = Silence::lasting;
    fabric.pass(25);
    EXPECT_EQ(fabric.detours.detour_to(kFar), (Detour{2, 7, 1'400}));
    fabric.routers[kFar].silence = Silence::none;
    fabric.asked = 0;
    fabric.pass(1'000);
    EXPECT_EQ(fabric.via(), 0);
    EXPECT_EQ(fabric.asked, 0U);
}

TEST(detours, no_detour_leads_to_a_router_that_nobody_has_heard_since) {
    Fabric fabric(3);
    fabric.reach = {1, 2};
    fabric.far_lives = false;
    fabric.pass(5'000);
    EXPECT_EQ(fabric.via(), 0);
}

TEST(detours, the_only_router_that_reaches_it_is_found_among_many) {
    for (const std::uint16_t only : std::initializer_list<std::uint16_t>{1, 9, 19}) {
        Fabric fabric(20);
        fabric.reach = {only};
        fabric.pass(500);
        EXPECT_EQ(fabric.via(), only);
    }
}

TEST(detours, a_detour_stays_with_its_router_and_takes_its_new_label) {
    Fabric fabric(4);
    fabric.reach = {2};
    fabric.pass(500);
    fabric.reach = {1, 2, 3};
    fabric.paused = {2};
    fabric.pass(5'000);
    EXPECT_EQ(fabric.via(), 2);
    fabric.paused = {};
    fabric.label = 8;
    fabric.pass(50);
    EXPECT_EQ(fabric.detours.detour_to(kFar), (Detour{2, 8, 1'400}));
}

TEST(detours, another_router_takes_over_from_one_that_refuses_falls_silent_or_leaves) {
    for (unsigned fault = 0; fault < 4; ++fault) {
        Fabric fabric(3);
        fabric.reach = {1};
        fabric.pass(500);
        ASSERT_EQ(fabric.via(), 1);
        fabric.reach = fault == 0 ? std::set<std::uint16_t>{2} : std::set<std::uint16_t>{1, 2};
        fabric.routers[1].silence = fault == 1 ? Silence::brief : Silence::none;
        fabric.routers[1].is_leaving = fault == 2;
        fabric.routers[1].may_relay = fault != 3;
        fabric.pass(300);
        EXPECT_EQ(fabric.via(), 2) << fault;
    }
}

TEST(detours, another_router_in_the_slot_has_no_detour) {
    Fabric fabric(2);
    fabric.reach = {1};
    fabric.pass(500);
    fabric.routers[kFar].label = 1;
    fabric.pass(25);
    EXPECT_EQ(fabric.via(), 0);
}

TEST(detours, questions_are_bounded_and_each_silent_router_gets_its_turn) {
    Fabric fabric(1'000);
    for (std::uint16_t i = 0; i < 1'000; ++i) {
        fabric.reach.insert(i);
        fabric.routers[i].silence = i < 100 ? Silence::lasting : Silence::none;
        fabric.routers[i].may_relay = i >= 100;
    }
    fabric.pass(1'000);
    EXPECT_LE(fabric.asked_at_once, Detours::kQuestionsMax);
    for (std::uint16_t i = 0; i < 100; ++i) {
        EXPECT_TRUE(fabric.detours.detour_to(i)) << i;
    }
}

}  // namespace
}  // namespace posthaste::controlplane
