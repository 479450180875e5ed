// SPDX-License-Identifier: BSD-3-Clause
// Goal: a reload applies everything or nothing, and its answer says which.
// Method: a real builder thread and real files; the router is a list of what it was given.
#include "controlplane/reload/reload.h"

#include <gtest/gtest.h>

#include <fstream>
#include <future>
#include <thread>

#include "tests/support/scratch_directory.h"

using namespace posthaste;
using namespace posthaste::controlplane;

namespace {

class reload : public ::testing::Test {
  protected:
    void write(const std::string& more) const {
        std::ofstream(ini)
            << "[port a]\ndevice = net_null0\naddresses = 10.0.0.1/24\nidentity = open\n"
            << more;
    }

    void write_rules(const std::string& text) const { std::ofstream(rules) << text; }

    // Until there is an outcome.
    Outcome await(const Reload::Result& result) {
        while (!result->has_value()) {
            builder.collect();
            std::this_thread::yield();
        }
        return **result;
    }

    Outcome run() { return await(all.begin(ini)); }

    support::ScratchDirectory folder;
    std::string ini = folder / "box.ini";
    std::string rules = folder / "words.rules";
    std::string policy = "[policy words]\naction = drop\nrules = " + rules + "\n";
    std::optional<OperationError> refusal;
    std::vector<std::size_t> applied;  // the number of rules, each time
    std::uint64_t now_ms = 0;
    Builder builder;
    Reload all{builder,
               {.policies = [] { return BuiltPolicies{}; },
                .refusal = [this](const NextConfig&) { return refusal; },
                .apply = [this](const NextConfig& next, const BuiltPolicies& built) -> Outcome {
                    applied.push_back(built.set == nullptr ? 0 : built.set->rule_count());
                    return Json{{"path", next.config.path}, {"changes", Json::array()}};
                }}};
};

using Applied = std::vector<std::size_t>;

}  // namespace

TEST_F(reload, applies_the_file_when_its_policies_are_compiled) {
    write(policy);
    write_rules("cat\ndog\n");
    const Reload::Result result = all.begin(ini);
    EXPECT_TRUE(all.is_running());
    EXPECT_TRUE(applied.empty());
    EXPECT_TRUE(await(result).has_value());
    EXPECT_FALSE(all.is_running());
    EXPECT_EQ(applied, (Applied{2}));
}

TEST_F(reload, with_a_bad_rule_changes_nothing_and_names_its_line) {
    write(policy);
    write_rules("cat\ndo(g\n");
    const Outcome outcome = run();
    ASSERT_FALSE(outcome.has_value());
    EXPECT_EQ(outcome.error().code, code::bad_config);
    ASSERT_EQ(outcome.error().details.size(), 1U);
    EXPECT_TRUE(outcome.error().details[0].starts_with(rules + ":2: [policy words] "))
        << outcome.error().details[0];
    EXPECT_EQ(all.policy_errors(), outcome.error().details[0] + "\n");
    EXPECT_TRUE(applied.empty());
    write_rules("cat\n");
    EXPECT_TRUE(run().has_value());
    EXPECT_EQ(all.policy_errors(), "");
    EXPECT_EQ(applied, (Applied{1}));
}

TEST_F(reload, of_a_bad_file_or_one_that_the_router_refuses_changes_nothing) {
    write("[neighbours]\nretry_ms = soon\n");
    const Outcome bad = run();
    ASSERT_FALSE(bad.has_value());
    EXPECT_EQ(bad.error().code, code::bad_config);
    write("");
    refusal = OperationError{std::string(code::full), "no room", {}};
    const Outcome refused = run();
    ASSERT_FALSE(refused.has_value());
    EXPECT_EQ(refused.error().message, "no room");
    EXPECT_TRUE(applied.empty());
}

TEST_F(reload, that_comes_later_replaces_one_that_is_not_finished) {
    std::promise<void> gate;
    ASSERT_TRUE(builder.submit([&gate] {
        gate.get_future().wait();
        return Builder::Completion{};
    }));
    write("");
    const Reload::Result first = all.begin(ini);
    const Reload::Result second = all.begin(ini);
    ASSERT_TRUE(first->has_value()) << "its operator is told at once";
    EXPECT_EQ((*first)->error().code, code::refused);
    EXPECT_NE((*first)->error().message.find("a later reload"), std::string::npos);
    EXPECT_FALSE(second->has_value());
    gate.set_value();
    EXPECT_TRUE(await(second).has_value());
    EXPECT_EQ(applied.size(), 1U);
}

TEST_F(reload, that_finds_no_room_at_the_builder_is_refused) {
    std::promise<void> gate;
    const std::shared_future<void> opened = gate.get_future();
    while (builder.submit([opened] {
        opened.wait();
        return Builder::Completion{};
    })) {
    }
    write("");
    const Reload::Result result = all.begin(ini);
    ASSERT_TRUE(result->has_value());
    EXPECT_EQ((*result)->error().code, code::refused);
    gate.set_value();
}

TEST_F(reload, is_answered_at_the_limit_even_if_it_is_not_finished) {
    write("");
    const Reload::Result result = all.begin(ini);
    ReloadAnswer answer(result, ini, 4'000, [this] { return now_ms; });
    ReloadAnswer patient(result, ini, 60'000, [this] { return now_ms; });
    now_ms = 3'999;
    EXPECT_FALSE(answer.next().has_value());
    now_ms = 4'000;
    const auto told = answer.next();
    ASSERT_TRUE(told.has_value());
    EXPECT_EQ((*told->outcome)["result"], "compiling");
    EXPECT_EQ((*told->outcome)["changes"], Json::array());
    EXPECT_FALSE(patient.next().has_value());
    ASSERT_TRUE(await(result).has_value());
    const auto done = patient.next();
    ASSERT_TRUE(done.has_value());
    EXPECT_FALSE(done->outcome->contains("detail"));
}
