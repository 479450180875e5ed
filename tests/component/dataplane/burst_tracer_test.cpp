// SPDX-License-Identifier: BSD-3-Clause
// Goal: a recording has the frames that match, as they arrived, with their verdicts. Method: a
// worker between rings; ~RingRouter aborts if an mbuf is missing.
#include "dataplane/trace/burst_tracer.h"

#include <gtest/gtest.h>

#include "dataplane/fast_path/fast_path.h"
#include "tests/support/capability_router.h"

using namespace posthaste;
using namespace posthaste::dataplane;
using namespace posthaste::test;

namespace {

class RecordedRouter : public CapabilityRouter {
  public:
    struct Seen : FrameRecord {
        FrameBytes bytes;
    };

    ~RecordedRouter() { EXPECT_EQ(broken_law(), ""); }

    Recording& record(RecordingOptions options) {
        options.frame_bytes = 256;
        state_.recordings.push_back(std::make_shared<Recording>(options));
        publish(state_);
        return *state_.recordings.back();
    }

    static FrameBytes message(std::uint32_t to) {
        FrameSpec spec;
        spec.destination = agent(to);
        spec.flags = routing::flag::want_error;
        return build(spec);
    }

    void burst(std::initializer_list<std::uint32_t> receivers) {
        for (const std::uint32_t to : receivers) {
            arrive(kEdge, message(to));
        }
        turn();
    }

    static std::vector<Seen> read(Recording& recording) {
        std::vector<Seen> all;
        while (const auto frame = recording.front()) {
            all.push_back({*frame->record, {frame->bytes.begin(), frame->bytes.end()}});
            recording.pop(*frame);
        }
        return all;
    }

  private:
    ForwardingState state_ = small_world();
};

}  // namespace

TEST(burst_tracer, only_traced_frames_leave_the_fast_path_and_only_until_the_count) {
    RecordedRouter router;
    Recording& trace =
        router.record({.filter = {.agent = agent(kRemote)}, .count = 1, .through_stages = true});
    router.record({.filter = {.drop = routing::Drop::none}, .through_stages = true});
    Recording& all = router.record({});
    router.burst({kReceiver, kRemote, kRemote});
    const auto traced = router.read(trace);
    ASSERT_EQ(traced.size(), 1U);
    EXPECT_EQ(traced[0].bytes, router.message(kRemote));
    EXPECT_EQ(traced[0].verdict, FrameVerdict::forwarded);
    EXPECT_EQ(traced[0].egress, kFabric);
    EXPECT_EQ(traced[0].route.router, kRouterNumber);
    EXPECT_EQ(trace.lost(), 0U);
    const auto seen = router.read(all);
    const Stage fast = has_fast_path() ? Stage::fast_path : Stage::rewrite;
    ASSERT_EQ(seen.size(), 3U);
    EXPECT_EQ(seen[0].last_stage, fast);
    EXPECT_EQ(seen[1].last_stage, Stage::rewrite);
    EXPECT_EQ(seen[2].last_stage, fast);
}

TEST(burst_tracer, a_dropped_frame_is_recorded_before_the_error_overwrites_it) {
    RecordedRouter router;
    Recording& drops = router.record({.filter = {.drop = routing::Drop::unknown_agent}});
    Recording& other_port = router.record({.filter = {.port = kFabric}});
    router.burst({kReceiver, kStopped, kUnknown});
    const auto seen = router.read(drops);
    ASSERT_EQ(seen.size(), 1U);
    EXPECT_EQ(seen[0].bytes, router.message(kUnknown));
    EXPECT_EQ(seen[0].last_stage, Stage::resolve);
    EXPECT_FALSE(seen[0].looked_up.found);
    EXPECT_TRUE(seen[0].error_sent);
    EXPECT_FALSE(other_port.front());
}

TEST(burst_tracer, a_full_ring_and_the_rate_lose_records_but_no_frames) {
    RecordedRouter router;
    Recording& small = router.record({.slots = 2});
    Recording& slow = router.record({.rate = 1});
    for (std::uint64_t round = 1; round <= 2; ++round) {
        router.burst({kReceiver, kReceiver, kReceiver});
        EXPECT_EQ(router.discard(kEdge), 3U);
        EXPECT_EQ(router.read(small).size(), 2U);
        EXPECT_EQ(small.lost(), round);
    }
    EXPECT_EQ(slow.lost(), 5U);
}

TEST(burst_tracer, a_long_frame_in_segments_is_cut_and_keeps_its_length) {
    RecordedRouter router;
    Recording& all = router.record({});
    FrameSpec spec;
    spec.payload.assign(900, 'x');
    const FrameBytes bytes = build(spec);
    ASSERT_TRUE(router.arrive(kEdge, router.make(bytes, std::array<std::size_t, 2>{150, 500})));
    router.turn();
    const auto seen = router.read(all);
    ASSERT_EQ(seen.size(), 1U);
    EXPECT_EQ(seen[0].length, bytes.size());
    EXPECT_EQ(seen[0].bytes, FrameBytes(bytes.begin(), bytes.begin() + 256));
}

TEST(burst_tracer, copies_of_a_multicast_frame_are_recorded_if_sent_or_dropped) {
    RecordedRouter router;
    router.provide("a", {kReceiverTagged, kOnDownPort, kRemote});
    Recording& sent = router.record({.filter = {.port = kTagged}, .sent = true});
    Recording& drops = router.record({.filter = {.drop = routing::Drop::port_down}});
    router.arrive(kEdge, build(to_capability("a", To::all)));
    router.turn();
    EXPECT_EQ(router.read(sent).at(0).bytes, router.leave(kTagged).at(0));
    EXPECT_EQ(router.read(drops).at(0).origin, Origin::copied);
}

TEST(frame_filter, finds_the_header_behind_all_outer_headers_and_in_no_shorter_frame) {
    FrameSpec tagged;
    tagged.tag = 100;
    tagged.ipv4_options.assign(40, 1);
    for (const FrameSpec& spec : {FrameSpec(), ipv6_spec(), tagged}) {
        FrameBytes bytes = build(spec);
        EXPECT_TRUE(FrameFilter{.agent = spec.source}.matches_bytes(bytes));
        EXPECT_FALSE(FrameFilter{.capability = spec.source}.matches_bytes(bytes));
        EXPECT_FALSE(FrameFilter{.flagged = true}.matches_bytes(bytes));
        while (!bytes.empty()) {
            bytes.pop_back();
            EXPECT_TRUE(find_message(FrameBytes(bytes)).empty());
        }
    }
}
