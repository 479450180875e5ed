// SPDX-License-Identifier: BSD-3-Clause
// A payload is scanned once, whichever way its frame takes, and is counted as often as it is sent.
#include <gtest/gtest.h>

#include <string>

#include "tests/support/policy_router.h"

namespace posthaste::test {

namespace {

using routing::PolicyAction;
using routing::PolicyDirection;

class policy_scans : public testing::Test {
  protected:
    static constexpr std::uint16_t kWithHeaders =
        routing::flag::extended | routing::flag::acknowledge | routing::flag::headers;

    void use(std::string rule, PolicyAction action, PolicyDirection direction = {}) {
        routing::Policy policy = policy_for(std::move(rule), action);
        policy.direction = direction;
        ASSERT_TRUE(router.use({policy}));
    }

    // The number of times that the payload was scanned.
    double scans_of(const FrameSpec& spec) {
        const std::uint64_t before = router.set->work().bytes;
        router.send(spec);
        return static_cast<double>(router.set->work().bytes - before) /
               static_cast<double>(spec.payload.size());
    }

    static std::string with_headers(const std::string& data) {
        return data + std::string("name\0value\0\0\x0b", 13);
    }

    static FrameSpec message_with_headers(const std::string& data) {
        FrameSpec spec = message_spec(1, with_headers(data));
        spec.flags = kWithHeaders;
        return spec;
    }

    PolicyRouter router;
};

}  // namespace

TEST_F(policy_scans, the_stages_reuse_the_scan_of_the_fast_path) {
    for (const PolicyDirection direction : {PolicyDirection::in, PolicyDirection::out}) {
        use("secret", PolicyAction::drop, direction);
        EXPECT_EQ(scans_of(message_spec(1, "a secret")), 1);
        EXPECT_EQ(scans_of(message_spec(2, "harmless")), 1);
        EXPECT_EQ(router.receiver.frames.size(), 1U);
        EXPECT_EQ(router.set->sums(0).acted, 1U);
    }
    use("secret", PolicyAction::count);
    FrameSpec spec = message_spec(3, "a secret");
    spec.destination = agent(kOnDownPort);
    EXPECT_EQ(scans_of(spec), 1);
    EXPECT_EQ(router.set->sums(0).matched, 1U);
}

TEST_F(policy_scans, all_copies_of_a_published_message_share_one_scan) {
    std::vector<std::uint32_t> subscribers = {kReceiverIpv6, kReceiverTagged, kRemote};
    for (std::uint32_t number = 100; subscribers.size() < 100; ++number) {
        ASSERT_TRUE(router.fib().set(edge_agent(number), 0));
        subscribers.push_back(number);
    }
    router.provide("news", subscribers);
    for (const PolicyAction action : {PolicyAction::count, PolicyAction::drop}) {
        for (const std::string text : {"harmless", "a secret"}) {
            use("secret", action, PolicyDirection::out);
            FrameSpec spec = to_capability("news", To::all);
            spec.payload.assign(text.begin(), text.end());
            EXPECT_EQ(scans_of(spec), 1) << text;
            const bool matches = text == "a secret";
            EXPECT_EQ(router.set->sums(0).matched, matches ? 100U : 0U);
            EXPECT_EQ(router.receiver.frames.size() + router.scanner.frames.size() +
                          router.mirror.frames.size(),
                      matches && action == PolicyAction::drop ? 0U : 100U);
        }
    }
}

TEST_F(policy_scans, each_port_applies_its_own_policies_to_the_copies) {
    ASSERT_TRUE(router.fib().set(edge_agent(100), 0));
    router.provide("news", {kReceiver, kReceiverTagged, 100, kRemote});
    std::vector policies(2, policy_for("secret", PolicyAction::drop));
    policies[0].direction = policies[1].direction = PolicyDirection::out;
    policies[0].ports = {kEdge};
    policies[0].depth = 3;
    policies[1].ports = {kTagged};
    ASSERT_TRUE(router.use(policies));
    FrameSpec spec = to_capability("news", To::all);
    spec.payload = message_spec(1, "a secret").payload;
    router.send(spec);
    EXPECT_EQ(router.receiver.frames.size(), 2U);
    EXPECT_EQ(router.scanner.frames.size(), 0U);
    EXPECT_EQ(router.mirror.frames.size(), 1U);
}

TEST_F(policy_scans, headers_cost_a_second_scan_only_if_the_verdict_may_depend_on_it) {
    for (const auto& [rule, data, is_scanned_twice, is_dropped] :
         {std::tuple("secret", "a secret", false, true),
          std::tuple(R"(\bsecret\b)", "{a secret}", false, true),
          std::tuple(R"(\bsecret\b)", "{secrets}", false, false),
          std::tuple(R"(\bsecret\b)", "a secret", true, true),
          std::tuple(R"(secret\.\B)", "a secret.", true, true),
          std::tuple(R"(secret\.\z)", "a secret.", true, true),
          std::tuple("secret.$", "a secret.", true, true)}) {
        use(rule, PolicyAction::drop);
        EXPECT_EQ(scans_of(message_with_headers(data)) > 1, is_scanned_twice) << rule << data;
        EXPECT_EQ(router.receiver.frames.empty(), is_dropped) << rule << data;
    }
}

TEST_F(policy_scans, fragments_with_headers_are_scanned_once) {
    use("secret", PolicyAction::drop);
    EXPECT_EQ(scans_of(fragment_spec(1, 0, 2, "a harmless", kWithHeaders)), 1);
    EXPECT_EQ(scans_of(fragment_spec(1, 1, 2, with_headers(" text"), kWithHeaders)), 1);
    EXPECT_EQ(router.receiver.messages.size(), 1U);
}

TEST_F(policy_scans, a_batch_with_more_matches_than_a_result_holds_is_counted_whole) {
    for (const std::size_t records : {routing::ScanResult::kRulesMax, std::size_t{100}}) {
        use("secret", PolicyAction::count);
        FrameSpec spec = message_spec(1, packed(std::vector<std::string>(records, "secret")));
        spec.flags = routing::flag::extended | routing::flag::packed;
        router.send(spec);
        EXPECT_EQ(router.set->sums(0).matched, records);
        EXPECT_EQ(router.set->hits(0), records);
    }
}

}  // namespace posthaste::test
