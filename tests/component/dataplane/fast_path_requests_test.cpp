// SPDX-License-Identifier: BSD-3-Clause
// Goal: floods of new conversations take the fast path, reach the providers that the stages choose,
// and keep them when they drain. Method: full bursts of requests, in a full route table.
#include <gtest/gtest.h>

#include <numeric>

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

using fast_path_requests = AtEachWidth;

}  // namespace

TEST_P(fast_path_requests, reach_the_providers_that_the_stages_choose) {
    for (const bool table : {true, false}) {
        RequestRouter fast(GetParam(), {.table = table});
        RequestRouter staged(0);
        for (const std::uint32_t providers : {1U, 2U, 7U, 9U, 64U, 100U, 512U, kProvidersMax - 1}) {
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
