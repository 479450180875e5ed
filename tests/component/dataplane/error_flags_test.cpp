// SPDX-License-Identifier: BSD-3-Clause
// Goal: the error for an extended frame says whether to try again, and differs from the error for
// another frame in its flags only. Method: a worker between rings; each frame is sent both ways.
#include "dataplane/stages/error_flags.h"

#include <gtest/gtest.h>

#include "routing/frame/answer_flags.h"
#include "tests/support/capability_router.h"
#include "tests/support/eal_fixture.h"
#include "tests/support/stage_run.h"

using namespace posthaste;
using namespace posthaste::test;

namespace {

class flags_in_errors : public ::testing::Test {
  protected:
    static constexpr std::uint16_t kUnreachable = 512;
    static constexpr std::uint16_t kUnsettled = 1'024;
    static constexpr std::uint16_t kTaken = 2'048;
    static constexpr std::uint16_t kAlways = 256 | 0x5000;  // extended, and the fifth attempt
    static constexpr std::uint16_t kOfClients = 512 | 1'024 | 2'048 | 32'768;

    static FrameSpec to(std::uint32_t number) {
        FrameSpec spec;
        spec.destination = agent(number);
        return spec;
    }

    // The flags of the error, beside those that it always has.
    unsigned reasons(FrameSpec spec, std::uint16_t port = kEdge) {
        spec.flags |= routing::flag::want_error;
        const FrameBytes plain = error_for(spec, port);
        spec.flags |= kAlways | kOfClients;
        FrameBytes extended = error_for(spec, port);
        if (plain.empty() || plain.size() != extended.size()) {
            return ~0U;
        }
        const std::size_t at = message_offset(plain) + 8;
        const unsigned relayed = spec.flags & routing::flag::relayed;
        EXPECT_EQ(plain[at] << 8 | plain[at + 1], relayed);
        EXPECT_EQ(udp_checksum_field(extended), full_udp_checksum(extended));
        const unsigned high = std::exchange(extended[at], 0);
        EXPECT_TRUE(std::ranges::equal(std::span(plain).subspan(message_offset(plain)),
                                       std::span(extended).subspan(message_offset(plain))));
        return high << 8 ^ kAlways;
    }

    void change_route(std::uint32_t number, void (*change)(routing::FibEntry&)) {
        routing::FibEntry entry = *router.fib().find(agent(number));
        change(entry);
        ASSERT_TRUE(router.fib().set(entry, 0));
    }

    CapabilityRouter router;

  private:
    FrameBytes error_for(const FrameSpec& spec, std::uint16_t port) {
        router.arrive(port, build(spec));
        router.turn();
        const std::vector<FrameBytes> left = router.leave(port);
        return left.size() == 1 ? left[0] : FrameBytes();
    }
};

}  // namespace

TEST_F(flags_in_errors, an_agent_at_a_router_that_is_out_is_unreachable_and_no_other) {
    router.fib().routers().set_out(kRouterNumber, true);
    EXPECT_EQ(reasons(to(kRemote)), kUnreachable);
    EXPECT_EQ(reasons(to(kUnknown)), 0U);
    EXPECT_EQ(reasons(to(kStopped)), 0U);
    change_route(kRemote, [](routing::FibEntry& entry) { entry.set_left(true); });
    EXPECT_EQ(reasons(to(kRemote)), 0U);
}

TEST_F(flags_in_errors, an_agent_with_a_stale_route_is_unreachable) {
    change_route(kRemote, [](routing::FibEntry& entry) { entry.fresh_until_ms = 10; });
    router.set_ms(20);
    EXPECT_EQ(reasons(to(kRemote)), kUnreachable);
}

TEST_F(flags_in_errors, an_agent_that_has_moved_twice_is_unreachable) {
    FrameSpec spec = to(kRemote);
    from_fabric_redirected(spec);
    EXPECT_EQ(reasons(spec, kFabric), kUnreachable);
}

TEST_F(flags_in_errors, a_capability_is_unreachable_if_a_provider_is) {
    router.provide("far", {kRemote, kStopped});
    router.provide("near", {kStopped, kDraining, kSender});
    router.fib().routers().set_out(kRouterNumber, true);
    for (const To whom : {To::any, To::all}) {
        EXPECT_EQ(reasons(to_capability("far", whom)), kUnreachable);
        EXPECT_EQ(reasons(to_capability("near", whom)), 0U);
        EXPECT_EQ(reasons(to_capability("mistyped", whom)), 0U);
    }
    change_route(kRemote, [](routing::FibEntry& entry) { entry.set_left(true); });
    EXPECT_EQ(reasons(to_capability("far")), 0U);
}

TEST_F(flags_in_errors, a_stopped_provider_at_a_living_router_is_not_unreachable) {
    change_route(kRemote,
                 [](routing::FibEntry& entry) { entry.state = routing::AgentState::stopped; });
    router.provide("far", {kRemote});
    EXPECT_EQ(reasons(to_capability("far")), 0U);
    router.fib().routers().set_out(kRouterNumber, true);
    EXPECT_EQ(reasons(to_capability("far")), kUnreachable);
}

TEST_F(flags_in_errors, an_unsettled_router_says_so_of_destinations_that_it_does_not_find) {
    dataplane::ForwardingState forwarding = small_world();
    forwarding.unsettled = true;
    router.publish(forwarding);
    router.provide("near", {kDraining});
    router.fib().routers().set_out(kRouterNumber, true);
    EXPECT_EQ(reasons(to(kUnknown)), kUnsettled);
    EXPECT_EQ(reasons(to(kRemote)), kUnsettled | kUnreachable);
    EXPECT_EQ(reasons(to_capability("mistyped")), kUnsettled);
    EXPECT_EQ(reasons(to_capability("near")), kUnsettled);
    EXPECT_EQ(reasons(to(kStopped)), 0U);
    EXPECT_EQ(reasons(to(kOnDownPort)), 0U);
    forwarding.condition = routing::RouterCondition::cut_off;
    router.publish(forwarding);
    EXPECT_EQ(reasons(to(kStopped)), kUnsettled);
    forwarding.condition = routing::RouterCondition::well;
    forwarding.missed_moves = true;
    router.publish(forwarding);
    EXPECT_EQ(reasons(to(kStopped)), kUnsettled);
}

TEST_F(flags_in_errors, an_id_is_taken_also_if_the_sentence_has_no_room) {
    for (const std::size_t room : {0U, 100U}) {
        FrameSpec spec = to(kReceiver);
        spec.payload.assign(room, 0);
        spec.source_ip = ipv4(10);
        EXPECT_EQ(reasons(spec), 0U);  // another address of the same host
        spec.source_mac = mac(10);
        EXPECT_EQ(reasons(spec), kTaken);
        spec.source = agent(kRemote);
        EXPECT_EQ(reasons(spec), kTaken);
        spec.source = agent(kUnknown);
        EXPECT_EQ(reasons(spec), 0U);
    }
}

TEST_F(flags_in_errors, an_agent_is_unreachable_if_no_router_can_be_asked_for_it) {
    StageRun run;
    run.forwarding.asks_routers = true;
    FrameSpec spec = to(kUnknown);
    spec.flags = 256;
    std::vector<FakeFrame> frames;
    for (unsigned i = 0; i < dataplane::kBurstMax; ++i) {
        frames.emplace_back(build(spec));
    }
    ASSERT_TRUE(run.run(frames, kEdge));
    ASSERT_TRUE(run.burst.dropped.has(63));
    EXPECT_EQ(error_flags(run.burst, 63, run.forwarding, nullptr), kUnreachable);
}

TEST_F(flags_in_errors, a_failed_scan_is_not_final) {
    StageRun run;
    FrameSpec spec = to(kUnknown);
    spec.flags = 256;
    ASSERT_TRUE(run.run(FakeFrame(build(spec)), kEdge));
    run.burst.reason[0] = routing::Drop::policy;
    EXPECT_EQ(error_flags(run.burst, 0, run.forwarding, nullptr), 32'768);
    run.burst.unchecked.set(0);
    EXPECT_EQ(error_flags(run.burst, 0, run.forwarding, nullptr), 0);
}
