// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/options.h"

#include <gtest/gtest.h>

#include <vector>

#include "controlplane/process/version.h"

namespace {

using namespace posthaste::controlplane;

std::expected<Options, Answer> parse(std::vector<const char*> words) {
    words.insert(words.begin(), "posthaste");
    return parse_options(static_cast<int>(words.size()), words.data());
}

// The text of a command line that must be refused.
std::string refusal(std::vector<const char*> words) {
    const auto options = parse(std::move(words));
    if (options) {
        return "accepted";
    }
    EXPECT_EQ(options.error().exit_code, 2);
    EXPECT_EQ(options.error().out, "");
    return options.error().err;
}

TEST(options, one_file_runs_it) {
    const auto plain = parse({"box.ini"});
    ASSERT_TRUE(plain);
    EXPECT_EQ(plain->action, Action::run);
    EXPECT_EQ(plain->config_path, "box.ini");
    EXPECT_FALSE(plain->log_level);
    EXPECT_FALSE(plain->exit_when_idle_ms);
    const auto named = parse({"--config", "box.ini"});
    ASSERT_TRUE(named);
    EXPECT_EQ(named->config_path, "box.ini");
}

TEST(options, everything_together) {
    const auto options = parse({"--exit-when-idle", "200", "--log-level=debug", "box.ini"});
    ASSERT_TRUE(options);
    EXPECT_EQ(options->exit_when_idle_ms, 200U);
    EXPECT_EQ(options->log_level, LogLevel::debug);
}

TEST(options, check_and_print_defaults_start_nothing) {
    const auto check = parse({"--check", "box.ini"});
    ASSERT_TRUE(check);
    EXPECT_EQ(check->action, Action::check);
    EXPECT_EQ(check->config_path, "box.ini");
    const auto print = parse({"--print-defaults"});
    ASSERT_TRUE(print);
    EXPECT_EQ(print->action, Action::print_defaults);
}

TEST(options, the_plan_of_one_file_is_printed) {
    const auto plan = parse({"--print-plan", "box.ini"});
    ASSERT_TRUE(plan);
    EXPECT_EQ(plan->action, Action::print_plan);
    EXPECT_EQ(plan->config_path, "box.ini");
    EXPECT_FALSE(parse({"--print-plan", "a.ini", "b.ini"}));
    EXPECT_FALSE(parse({"--print-plan", "a.ini", "--check", "b.ini"}));
}

TEST(options, help_shows_every_option_and_ends_well) {
    const auto help = parse({"--help"});
    ASSERT_FALSE(help);
    EXPECT_EQ(help.error().exit_code, 0);
    EXPECT_EQ(help.error().err, "");
    for (const char* word : {"--config",
                             "--check",
                             "--print-defaults",
                             "--exit-when-idle",
                             "--log-level",
                             "--version",
                             "Examples:"}) {
        EXPECT_NE(help.error().out.find(word), std::string::npos) << word;
    }
}

TEST(options, version_is_the_builds) {
    const auto answer = parse({"--version"});
    ASSERT_FALSE(answer);
    EXPECT_EQ(answer.error().exit_code, 0);
    EXPECT_EQ(answer.error().out, "posthaste " + std::string(version()) + "\n");
}

TEST(options, an_unknown_option_is_refused_with_a_hint) {
    EXPECT_EQ(refusal({"--chekc", "box.ini"}),
              "posthaste: --chekc: unknown option, did you mean --check?; see posthaste --help\n");
    EXPECT_EQ(refusal({"-x"}), "posthaste: -x: unknown option; see posthaste --help\n");
}

TEST(options, a_command_line_that_makes_no_sense_is_refused) {
    EXPECT_EQ(refusal({}), "posthaste: no configuration file given; see posthaste --help\n");
    EXPECT_EQ(refusal({"a.ini", "b.ini"}),
              "posthaste: b.ini: unexpected argument; see posthaste --help\n");
    EXPECT_EQ(refusal({"--config", "a.ini", "b.ini"}),
              "posthaste: more than one configuration file given; see posthaste --help\n");
    EXPECT_EQ(refusal({"--check", "a.ini", "b.ini"}),
              "posthaste: --check takes exactly one file; see posthaste --help\n");
    EXPECT_EQ(refusal({"--check", "a.ini", "--print-defaults"}),
              "posthaste: --check and --print-defaults cannot be combined; "
              "see posthaste --help\n");
}

TEST(options, a_router_may_replace_the_running_one) {
    const auto run = parse({"--replace", "box.ini"});
    ASSERT_TRUE(run) << run.error().err;
    EXPECT_EQ(run->action, Action::run);
    EXPECT_TRUE(run->replace);
    EXPECT_FALSE(parse({"box.ini"})->replace);
    EXPECT_EQ(refusal({"--replace", "--check", "box.ini"}),
              "posthaste: --replace runs a router: it needs only a file; see posthaste --help\n");
}

TEST(options, a_check_for_elsewhere_is_a_check) {
    const auto check = parse({"--check", "box.ini", "--elsewhere"});
    ASSERT_TRUE(check);
    EXPECT_TRUE(check->elsewhere);
    EXPECT_FALSE(parse({"--check", "box.ini"})->elsewhere);
    EXPECT_EQ(refusal({"--elsewhere", "box.ini"}),
              "posthaste: --elsewhere requires --check; see posthaste --help\n");
}

TEST(options, the_removed_option_strict_says_what_to_delete) {
    EXPECT_TRUE(refusal({"--check", "--strict", "box.ini"}).contains("delete it"));
    EXPECT_TRUE(refusal({"--check", "box.ini", "--strict"}).contains("delete it"));
}

TEST(options, values_are_checked) {
    EXPECT_EQ(refusal({"--exit-when-idle", "0", "a.ini"}),
              "posthaste: --exit-when-idle 0: allowed: a whole number, 1 to 3600000; "
              "see posthaste --help\n");
    EXPECT_EQ(refusal({"--exit-when-idle", "2s", "a.ini"}),
              "posthaste: --exit-when-idle 2s: allowed: a whole number, 1 to 3600000; "
              "see posthaste --help\n");
    EXPECT_EQ(refusal({"--log-level", "loud", "a.ini"}),
              "posthaste: --log-level loud: allowed: error, warning, notice, info, debug; "
              "see posthaste --help\n");
    EXPECT_NE(refusal({"--check"}).find("--check"), std::string::npos);
}

}  // namespace
