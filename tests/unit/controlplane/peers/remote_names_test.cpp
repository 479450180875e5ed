// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/peers/remote_names.h"

#include <gtest/gtest.h>

#include "tests/support/numbered_id.h"

namespace posthaste::controlplane {

TEST(remote_names, a_name_is_asked_for_until_its_router_answers_and_then_seldom) {
    RemoteNames names;
    const routing::AgentId agent = support::numbered_id(1);
    const auto questions_at = [&](std::uint64_t now_ms, const char* name) {
        EXPECT_EQ(names.name_of(agent, "east", now_ms), name);
        return names.take_questions().size();
    };
    EXPECT_EQ(questions_at(0, ""), 1U);
    names.take("north", {agent, "wrong"});
    EXPECT_EQ(questions_at(999, ""), 0U);
    EXPECT_EQ(questions_at(1'000, ""), 1U);
    names.take("east", {agent, "ocr-1"});
    EXPECT_EQ(questions_at(10'999, "ocr-1"), 0U);
    EXPECT_EQ(questions_at(11'000, "ocr-1"), 1U);
}

TEST(remote_names, a_full_cache_asks_nothing_until_old_names_are_forgotten) {
    RemoteNames names;
    const auto questions_for = [&names](std::uint32_t agent, std::uint64_t now_ms) {
        static_cast<void>(names.name_of(support::numbered_id(agent), "east", now_ms));
        return names.take_questions().size();
    };
    for (std::uint32_t agent = 1; agent <= RemoteNames::kNamesMax; ++agent) {
        ASSERT_EQ(questions_for(agent, 0), 1U);
    }
    EXPECT_EQ(questions_for(5'000, 0), 0U);
    names.forget_unused(30'000);
    EXPECT_EQ(questions_for(5'000, 30'000), 1U);
}

}  // namespace posthaste::controlplane
