// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/command/drop_choice.h"

#include <gtest/gtest.h>

#include <span>

namespace posthaste::controlplane {
namespace {

TEST(drop_choice, the_name_of_a_reason_selects_only_that_reason) {
    for (const routing::DropReason& reason : std::span(routing::kDropReasons).subspan(1)) {
        EXPECT_EQ(drop_choice_of(reason.name), DropChoice{.reason = reason.drop}) << reason.name;
    }
    EXPECT_EQ(drop_choice_of("bad-tag"), DropChoice{.reason = routing::Drop::bad_tag});
    EXPECT_EQ(drop_choice_of("any"), DropChoice{});
}

TEST(drop_choice, an_error_is_taken_as_each_client_spells_it) {
    for (const char* const text : {"unknown-agent", "unknown agent", "UnknownAgent"}) {
        EXPECT_EQ(drop_choice_of(text), DropChoice{.error = routing::ErrorCode::unknown_agent});
    }
    for (const std::string_view error : std::span(routing::kErrorNames).subspan(1)) {
        EXPECT_NE(drop_choice_of(error).value_or(DropChoice{}), DropChoice{}) << error;
    }
}

TEST(drop_choice, other_words_are_refused) {
    for (const char* const text : {"", "none", "-", "lost"}) {
        EXPECT_EQ(drop_choice_of(text), std::nullopt) << text;
    }
}

}  // namespace
}  // namespace posthaste::controlplane
