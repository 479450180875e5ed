// SPDX-License-Identifier: BSD-3-Clause
// Goal: what is told of the routes frames take names the agents they go to, and about as often as
// it should. Method: a worker between rings; the test is the control thread at the end of the ring.
#include "dataplane/stages/route_use.h"

#include <gtest/gtest.h>

#include <vector>

#include "tests/support/capability_router.h"
#include "tests/support/eal_fixture.h"

using namespace posthaste;
using namespace posthaste::dataplane;
using namespace posthaste::test;

namespace {

constexpr std::string_view kDetect = "vision/detect:2";
constexpr unsigned kSamples = 20;  // of so many frames, on average

// What came up the ring of kSamples times as many frames as are sampled by one.
std::vector<RouteUse> uses_of(CapabilityRouter& router, FrameSpec (*frame)(unsigned number)) {
    std::vector<RouteUse> uses;
    for (unsigned i = 0; i < kSamples * kUseSampling; ++i) {
        router.arrive(kEdge, build(frame(i)));
        router.turn();
        router.discard(kEdge);
        router.discard(kFabric);
        RouteUse use;
        if (router.worker().sample_ring().pop(std::span(&use, 1)) == 1 && !use.is_extra) {
            uses.push_back(use);
        }
    }
    return uses;
}

FrameSpec to_agent(std::uint32_t number) {
    FrameSpec spec;
    spec.destination = agent(number);
    return spec;
}

// Gaps are between half and one and a half times kUseSampling.
void expect_as_many(std::size_t count) {
    EXPECT_GE(count, kSamples / 2);
    EXPECT_LE(count, kSamples * 2);
}

}  // namespace

TEST(route_use, the_agent_a_frame_is_for) {
    CapabilityRouter router;
    const auto uses = uses_of(router, [](unsigned) { return to_agent(kReceiver); });
    expect_as_many(uses.size());
    for (const RouteUse& use : uses) {
        EXPECT_EQ(use.agent_slot, router.provider(kReceiver).agent_slot);
        EXPECT_EQ(use.version, router.fib().find(agent(kReceiver))->version);
        EXPECT_EQ(use.at_ms, 1U);
    }
}

TEST(route_use, whom_a_frame_to_any_goes_to) {
    CapabilityRouter router;
    router.provide(kDetect, {kReceiver, kReceiverIpv6});
    const auto uses =
        uses_of(router, [](unsigned i) { return to_capability(kDetect, To::any, i); });
    expect_as_many(uses.size());
    std::size_t first = 0;
    for (const RouteUse& use : uses) {
        first += use.agent_slot == router.provider(kReceiver).agent_slot ? 1 : 0;
        EXPECT_TRUE(use.agent_slot == router.provider(kReceiver).agent_slot ||
                    use.agent_slot == router.provider(kReceiverIpv6).agent_slot)
            << use.agent_slot;
    }
    EXPECT_GT(first, 0U);
    EXPECT_LT(first, uses.size());
}

TEST(route_use, nobody_unknown_none_of_all_and_no_capability) {
    CapabilityRouter router;
    router.provide(kDetect, {kReceiver, kReceiverIpv6});
    EXPECT_TRUE(uses_of(router, [](unsigned) { return to_agent(kUnknown); }).empty());
    EXPECT_TRUE(
        uses_of(router, [](unsigned i) { return to_capability(kDetect, To::all, i); }).empty());
}

TEST(route_use, a_partial_table_admits_and_keeps_sender_receiver_capability_and_provider) {
    for (const bool fast_path : {false, true}) {
        RingRouterOptions options;
        options.table = false;
        options.cache_lines = 1'024;
        options.worker.fast_path = fast_path;
        CapabilityRouter router(options);
        router.provide(kDetect, {kReceiverTagged});
        routing::CacheAdmission admission(router.fib());
        std::uint64_t from_hash = 0;
        for (std::uint32_t ms = 5'000; ms <= 200'000; ms += 5'000) {
            from_hash = router.worker().lookups().found.read();
            router.set_ms(ms);
            router.arrive(kEdge, build(to_agent(kReceiver)));
            router.arrive(kEdge, build(to_capability(kDetect, To::any, ms)));
            router.turn();
            std::array<RouteUse, 64> uses;
            const unsigned count = router.worker().sample_ring().pop(uses);
            pass_cache_samples(std::span(uses).first(count), admission, ms);
            admission.turn(ms);
        }
        EXPECT_EQ(admission.counts().admitted, 4U);
        EXPECT_EQ(admission.counts().expired, 0U);
        EXPECT_EQ(router.worker().lookups().found.read(), from_hash);
        admission.turn(400'000);
        EXPECT_EQ(admission.counts().expired, 4U);
    }
}

TEST(route_use, samples_for_a_partial_table_leave_room_in_the_ring) {
    RingRouterOptions options;
    options.table = false;
    options.cache_lines = 1;
    RingRouter router(options);
    for (std::uint32_t ms = 1; ms < 400; ++ms) {
        router.set_ms(ms);
        router.arrive(kEdge, build(to_agent(kReceiver)));
        router.turn();
    }
    const SpscRing<RouteUse>& ring = router.worker().sample_ring();
    EXPECT_GT(ring.size(), ring.capacity() / 4);
    EXPECT_LT(ring.size(), ring.capacity() * 3 / 4);
}
