// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/identity/refusals.h"

#include <gtest/gtest.h>

#include "tests/support/numbered_id.h"

namespace posthaste::controlplane {
namespace {

using routing::RefusalCause;

RefusedRequest refused_at(std::uint64_t at_ms, unsigned agent, RefusalCause cause) {
    return {.agent = support::numbered_id(agent), .from = {}, .cause = cause, .at_ms = at_ms};
}

TEST(refusals, a_flood_of_one_cause_is_counted_and_hides_no_other) {
    Refusals refusals;
    refusals.note(refused_at(1, 1, RefusalCause::removed_secret));
    for (unsigned agent = 2; agent < 1'002; ++agent) {
        refusals.note(refused_at(agent, agent, RefusalCause::no_token));
    }
    EXPECT_EQ(refusals.counts()[static_cast<std::size_t>(RefusalCause::no_token)], 1'000U);
    const auto latest = refusals.latest();
    ASSERT_EQ(latest.size(), Refusals::kKeptPerCause + 1);
    EXPECT_EQ(latest.front()->agent, support::numbered_id(1'001));
    EXPECT_EQ(latest.back()->cause, RefusalCause::removed_secret);
    EXPECT_EQ(refusals.take_new().size(), Refusals::kNewMax);
    EXPECT_TRUE(refusals.take_new().empty());
}

TEST(refusals, an_agent_that_repeats_its_request_takes_one_place) {
    Refusals refusals;
    RefusedRequest first = refused_at(1, 1, RefusalCause::no_token);
    first.was_registered = true;
    refusals.note(first);
    refusals.note(refused_at(2, 2, RefusalCause::no_token));
    refusals.note(refused_at(3, 1, RefusalCause::no_token));
    const auto latest = refusals.latest();
    ASSERT_EQ(latest.size(), 2U);
    EXPECT_EQ(latest[0]->at_ms, 3U);
    EXPECT_EQ(latest[0]->times, 2U);
    EXPECT_TRUE(latest[0]->was_registered);
}

TEST(refusals, text_of_an_agent_is_cut_and_cannot_forge_a_line) {
    Refusals refusals;
    RefusedRequest refused = refused_at(1, 1, RefusalCause::malformed);
    refused.text = "a\nb\x1b\xff" + std::string(1'000, 'c');
    refusals.note(refused);
    EXPECT_EQ(refusals.take_new().at(0).text,
              "a?b??" + std::string(Refusals::kTextBytesMax - 5, 'c'));
}

}  // namespace
}  // namespace posthaste::controlplane
