// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/admin/change_log.h"

#include <gtest/gtest.h>

#include "controlplane/router_catalog.h"

namespace posthaste::controlplane {
namespace {

std::string line_of(const std::vector<std::string>& words, Reply reply = {}) {
    auto parsed = parse_command(
        commands(), [](ValueKind) { return std::vector<std::string>{"r2"}; }, words, {});
    EXPECT_TRUE(parsed.has_value()) << parsed.error().message;
    parsed->arguments.caller.name = "uid 0, pid 7";
    return change_line(*parsed->command, parsed->arguments, reply).value_or("nothing");
}

const std::string kLoggedAgent = "00000000-0000-4000-8000-000000000002";

TEST(change_log, a_change_has_its_caller_and_all_its_values) {
    EXPECT_EQ(line_of({"route", "add", kLoggedAgent, "r2", "--seconds=30"}),
              "uid 0, pid 7: route add " + kLoggedAgent + " r2 --seconds 30");
    EXPECT_EQ(line_of({"cluster", "force-leave", "r9", "--prune"}),
              "uid 0, pid 7: cluster force-leave r9 --prune");
}

TEST(change_log, a_refused_change_has_the_reason) {
    EXPECT_EQ(
        line_of({"agent", "remove", kLoggedAgent}, {refuse(code::not_found, "no such agent")}),
        "uid 0, pid 7: agent remove " + kLoggedAgent + ": refused: no such agent");
}

TEST(change_log, many_changes_do_not_fill_the_log) {
    ChangeRate rate;
    unsigned lines = 0;
    for (unsigned i = 0; i < 1'000; ++i) {
        lines += rate.takes(50'000) ? 1 : 0;
    }
    EXPECT_EQ(lines, ChangeRate::kLines);
    EXPECT_TRUE(rate.takes(50'000 + ChangeRate::kWindowMs));
}

TEST(change_log, keys_are_secret) {
    EXPECT_EQ(line_of({"cluster", "keys", "install", "a2tra2tra2tra2tra2traw=="}),
              "uid 0, pid 7: cluster keys install (key)");
}

TEST(change_log, commands_that_only_show_are_left_out) {
    for (const std::vector<std::string>& words : std::vector<std::vector<std::string>>{
             {"show", "ports"}, {"cluster", "check"}, {"cluster", "keys", "list"}, {"tree"}}) {
        EXPECT_EQ(line_of(words), "nothing") << words[0];
    }
}

}  // namespace
}  // namespace posthaste::controlplane
