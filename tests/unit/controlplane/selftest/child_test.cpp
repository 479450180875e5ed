// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/selftest/child.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdio>
#include <string>
#include <vector>

namespace {

using namespace posthaste::controlplane::selftest;

TEST(selftest_child, a_child_that_hangs_is_killed) {
    const ChildEnd end = run_child(
        [](const Tell&) {
            for (;;) {
                pause();
            }
        },
        [](std::string_view) {},
        std::chrono::milliseconds(1));
    EXPECT_EQ(end.how, ChildEnd::How::hung);
}

TEST(selftest_child, a_child_that_exits_leaves_its_lines_and_the_end_of_its_log) {
    std::vector<std::string> heard;
    const ChildEnd end = run_child(
        [](const Tell& tell) {
            tell("one\ntw");
            tell("o\nhalf");
            std::fputs((std::string(100'000, 'x') + "\nthe driver's last words\n").c_str(), stderr);
            _exit(7);
        },
        [&heard](std::string_view line) { heard.emplace_back(line); },
        std::chrono::minutes(1));
    EXPECT_EQ(heard, (std::vector<std::string>{"one", "two"}));
    EXPECT_EQ(end.how, ChildEnd::How::crashed);
    EXPECT_EQ(end.detail, "exit status 7");
    EXPECT_EQ(end.log, "the driver's last words\n");
}

}  // namespace
