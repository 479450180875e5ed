// SPDX-License-Identifier: BSD-3-Clause
// Goal: floods of new conversations take the fast path, reach the providers that the stages choose,
// and keep them when they drain. Method: full bursts of requests, in a full route table.
#include <gtest/gtest.h>

#include <numeric>
#include <random>

#include "routing/frame/outer_layout.h"
#include "tests/component/dataplane/fast_path_widths.h"
#include "tests/support/capability_router.h"

namespace posthaste::test {

namespace {

constexpr std::uint32_t kFirstProvider = 1'000;
constexpr std::uint32_t kProvidersMax = 900;
constexpr std::uint32_t kFlowEntries = 4'096;  // the journal has half as many records

class RequestRouter : public CapabilityRouter {
  public:
    // `lanes` 0: without the fast path.
    explicit RequestRouter(unsigned lanes, RingRouterOptions options = {})
        : CapabilityRouter(with_lanes(lanes, std::move(options))) {
        for (std::uint32_t i = 0; i < kProvidersMax; ++i) {
            EXPECT_TRUE(fib().set(edge_agent(kFirstProvider + i), 0));
        }
    }

    void offer(std::uint32_t providers) {
        std::vector<std::uint32_t> numbers(providers);
        std::iota(numbers.begin(), numbers.end(), kFirstProvider);
        set_ = provide("a", numbers);
    }

    // Gives the set a layer.
    void change(std::uint32_t number, routing::AgentState state, bool remove = false) {
        routing::ProviderChange one{remove, provider(number)};
        one.provider.state = state;
        provider_sets().publish(
            set_, routing::ProviderSet::update(*provider_sets().read(set_), {&one, 1}));
    }

    // One provider moves, dies or changes its offer. The set follows the routes only sometimes.
    void churn(std::mt19937 random, std::uint32_t providers) {
        const auto number = static_cast<std::uint32_t>(kFirstProvider + random() % providers);
        routing::FibEntry entry =
            random() % 4 == 0 ? *fib().find(agent(kRemote)) : edge_agent(number);
        entry.agent = agent(number);
        entry.endpoint.mac = mac(static_cast<std::uint8_t>(random()));
        entry.state = random() % 4 != 0   ? routing::AgentState::running
                      : random() % 2 == 0 ? routing::AgentState::draining
                                          : routing::AgentState::stopped;
        EXPECT_TRUE(fib().set(entry, 0));
        routing::ProviderChange one{random() % 8 == 0, provider(number)};
        one.provider.weight = static_cast<std::uint16_t>(1 + random() % 1'000);
        one.provider.priority = static_cast<std::uint16_t>(49 + random() % 3);
        fib().loads().set(one.provider.agent_slot, {static_cast<std::uint16_t>(random() % 3), 0});
        if (one.remove) {
            fib().remove(entry.agent);
        }
        if (random() % 2 == 0) {
            provider_sets().publish(
                set_, routing::ProviderSet::make(provider_sets().read(set_), {&one, 1}));
        }
        fib().routers_to_avoid().set_out(kRouterNumber, random() % 4 == 0);
        fib().reclaim();
        provider_sets().reclaim();
    }

    // Sends one request in each conversation, and returns the numbers of their providers.
    std::vector<std::uint32_t> ask(std::uint64_t first, std::uint64_t count) {
        std::vector<std::uint32_t> providers;
        for (std::uint64_t sent = 1; sent <= count; ++sent) {
            arrive(kEdge, build(to_capability("a", To::any, first + sent)));
            if (sent % 61 == 0 || sent == count) {
                turn();
                for (const FrameBytes& frame : leave(kEdge)) {
                    const std::uint8_t* const udp_port = &frame[message_offset(frame) - 6];
                    providers.push_back(routing::outer::load_be16(udp_port) - 5'000U);
                }
            }
        }
        EXPECT_EQ(providers.size(), count);
        return providers;
    }

  private:
    static RingRouterOptions with_lanes(unsigned lanes, RingRouterOptions options) {
        options.worker.fast_path = lanes != 0;
        options.worker.vector_lanes = lanes;
        options.worker.conversations = kFlowEntries;
        return options;
    }

    std::uint32_t set_ = 0;
};

// Conversations repeat within a burst and in the next one, and some requests come from providers.
FrameBytes request_of_any_strategy(std::mt19937& random, unsigned round, bool relayed) {
    const std::uint64_t conversation = std::uint64_t{round} * 60 + random() % 80;
    FrameSpec spec =
        to_capability("a", To::any, conversation, static_cast<routing::Strategy>(conversation % 4));
    spec.source = conversation % 5 == 0 ? agent(kFirstProvider) : spec.source;
    if (relayed) {
        static const routing::PortRules rules = small_world().ports[kFabric].rules;
        spec.destination_mac = rules.mac;
        spec.destination_ip = rules.ipv4[0];
        spec.flags =
            routing::flag::relayed | (conversation % 3 == 0 ? routing::flag::redirected : 0);
    }
    return build(spec);
}

using fast_path_requests = AtEachWidth;

}  // namespace

TEST_P(fast_path_requests, reach_the_providers_that_the_stages_choose) {
    for (const bool table : {true, false}) {
        RequestRouter fast(GetParam(), {.table = table});
        RequestRouter staged(0);
        for (const std::uint32_t providers :
             {1U, 2U, 7U, 9U, 64U, 100U, 256U, 257U, 512U, kProvidersMax - 1}) {
            const std::uint64_t first = providers * std::uint64_t{10'000};
            fast.offer(providers);
            staged.offer(providers);
            EXPECT_EQ(fast.ask(first, 1'500), staged.ask(first, 1'500)) << providers;
            for (RequestRouter* const router : {&fast, &staged}) {
                router->change(kFirstProvider + providers, routing::AgentState::running);
                router->change(kFirstProvider, routing::AgentState::running, true);
            }
            EXPECT_EQ(fast.ask(first, 200), staged.ask(first, 200)) << providers << " with a layer";
        }
        EXPECT_EQ(fast.worker().counters().fast_path[kEdge].taken.read(),
                  fast.port(kEdge).received.read());
    }
}

TEST_P(fast_path_requests, of_all_strategies_follow_providers_that_move_drain_and_die) {
    for (const std::uint32_t providers : {1U, 2U, 5U, 40U}) {
        RequestRouter fast(GetParam());
        RequestRouter staged(0);
        dataplane::ForwardingState state = small_world();
        state.ports[kEdge].source_check = dataplane::SourceCheck::off;
        fast.offer(providers);
        staged.offer(providers);
        std::mt19937 random(providers);
        for (unsigned round = 0; round < 200; ++round) {
            const std::uint16_t ingress = round / 6 % 3 == 2 ? kFabric : kEdge;
            std::vector<FrameBytes> burst(1 + random() % 40);
            std::ranges::generate(
                burst, [&] { return request_of_any_strategy(random, round, ingress == kFabric); });
            state.local_first = round / 6 % 4 == 3;
            for (RequestRouter* const router : {&fast, &staged}) {
                router->publish(state);
                if (round % 3 == 2) {
                    router->churn(random, providers);
                }
                for (const FrameBytes& frame : burst) {
                    router->arrive(ingress, frame);
                }
                router->turn();
            }
            for (const std::uint16_t port : {kEdge, kFabric}) {
                ASSERT_EQ(fast.leave(port), staged.leave(port))
                    << providers << " providers, round " << round;
            }
        }
        EXPECT_GT(fast.selections().counts().invalidated, 10U);
        EXPECT_GT(fast.worker().counters().fast_path[kFabric].taken.read(), 100U);
    }
}

TEST_P(fast_path_requests, follow_a_name_that_gets_another_set_or_is_removed) {
    RequestRouter router(GetParam());
    for (const std::uint32_t number : {kFirstProvider, kFirstProvider + 1}) {
        router.provide("a", {number});
        EXPECT_EQ(router.ask(number * std::uint64_t{1'000}, 200), std::vector(200, number));
    }
    router.fib().remove(routing::capability_key(routing::capability_id("a")));
    router.arrive(kEdge, build(to_capability("a")));
    router.turn();
    EXPECT_EQ(router.drops(kEdge, routing::Drop::unknown_capability), 1U);
}

// The sets of the flow cache would have lost about half of these.
TEST_P(fast_path_requests, in_the_journal_keep_a_provider_that_drains) {
    RequestRouter router(GetParam());
    router.offer(40);
    router.ask(100'000, 2 * kFlowEntries);
    const std::vector<std::uint32_t> before = router.ask(0, kFlowEntries / 4);
    router.ask(200'000, kFlowEntries / 4 - 100);
    ASSERT_GT(std::ranges::count(before, before[0]), 10);
    router.change(before[0], routing::AgentState::draining);
    EXPECT_EQ(router.ask(0, before.size()), before);
    EXPECT_EQ(std::ranges::count(router.ask(300'000, 1'000), before[0]), 0) << "new ones";
}

TEST_P(fast_path_requests, that_continue_outlast_the_journal) {
    RequestRouter router(GetParam());
    router.offer(2);
    router.ask(100'000, kFlowEntries);
    const std::vector<std::uint32_t> before = router.ask(0, 8);
    EXPECT_EQ(router.ask(0, 8), before);
    router.ask(200'000, 2 * kFlowEntries);
    router.change(before[0], routing::AgentState::draining);
    EXPECT_EQ(router.ask(0, 8), before);
}

INSTANTIATE_TEST_SUITE_P(lanes,
                         fast_path_requests,
                         testing::ValuesIn(kVectorWidths),
                         testing::PrintToStringParamName());

}  // namespace posthaste::test
