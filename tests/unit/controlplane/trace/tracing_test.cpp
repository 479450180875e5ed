// SPDX-License-Identifier: BSD-3-Clause
// Goal: traces start, end and stay bounded, also between routers. Method: two routers without
// workers and sockets, in virtual time. The test writes the records.
#include "controlplane/trace/tracing.h"

#include <gtest/gtest.h>

#include "controlplane/trace/frame_report.h"
#include "controlplane/trace/trace_commands.h"
#include "controlplane/trace/trace_message.h"
#include "tests/support/frame_builder.h"

namespace posthaste::controlplane {
namespace {

struct TraceNetwork {
    std::uint64_t now_ms = 1;
    bool connected = true;
    std::map<std::string, std::vector<TraceHost::Message>> inboxes;
};

class FakeTraceHost final : public TraceHost {
  public:
    FakeTraceHost(TraceNetwork& network, std::string self)
        : network_(network), self_(std::move(self)) {}

    std::string name() const override { return self_; }

    unsigned workers() const override { return 1; }

    std::uint16_t largest_mtu() const override { return 1'500; }

    std::vector<std::string> ports() const override { return {"edge"}; }

    std::string router_name(std::uint16_t) const override { return peers()[0]; }

    std::string capability_name(const routing::AgentId&) const override { return {}; }

    std::uint64_t now_ms() const override { return network_.now_ms; }

    std::uint64_t nanoseconds(std::uint64_t cycles) const override { return cycles; }

    std::uint64_t time_of(const dataplane::FrameRecord&) const override { return 1; }

    std::vector<std::string> peers() const override { return {self_ == "a" ? "b" : "a"}; }

    std::vector<Message> receive() override { return std::exchange(network_.inboxes[self_], {}); }

    void send(const Message& message) override {
        if (network_.connected) {
            network_.inboxes[message.first].emplace_back(self_, message.second);
        }
    }

  private:
    TraceNetwork& network_;
    std::string self_;
};

// A trace of two frames at router a.
struct TraceScene : TraceNetwork {
    Tracing a{std::make_unique<FakeTraceHost>(*this, "a")};
    Tracing b{std::make_unique<FakeTraceHost>(*this, "b")};
    std::unique_ptr<StreamingReply> stream;
    Json start;
    Json frames;

    TraceScene() {
        Arguments arguments;
        arguments.add("count", "2");
        stream = begin_trace(a, arguments).ongoing;
    }

    void run(std::uint64_t ms) {
        for (const std::uint64_t end_ms = now_ms + ms; now_ms < end_ms; ++now_ms) {
            for (Tracing* const router : {&a, &b}) {
                if (router->turn()) {
                    router->note_published();
                }
            }
            if (auto answer = stream ? stream->next() : std::nullopt) {
                start = start.is_null() ? *answer->outcome : start;
                std::ranges::copy((*answer->outcome)["frames"], std::back_inserter(frames));
                if (answer->last) {
                    stream.reset();
                }
            }
        }
    }

    static void forward(Tracing& router, std::uint8_t hop_limit) {
        test::FrameSpec spec;
        spec.flags = routing::flag::trace;
        spec.hop_limit = hop_limit;
        const test::FrameBytes bytes = test::build(spec);
        router.recordings().at(0)->add(
            0, {bytes}, {.verdict = dataplane::FrameVerdict::forwarded}, 0);
        router.recordings().at(0)->commit(0);
    }
};

TEST(tracing, each_frame_gets_its_own_hops_in_order_and_the_count_ends_all_recordings) {
    TraceScene scene;
    scene.run(10);
    EXPECT_EQ(scene.start["silent"], Json::array());
    for (int attempt = 0; attempt < 2; ++attempt) {
        scene.forward(scene.b, 8);
        scene.forward(scene.a, 7);
    }
    scene.run(1);
    EXPECT_TRUE(scene.a.recordings().empty());
    scene.run(400);
    ASSERT_EQ(scene.frames.size(), 2U);
    for (const Json& frame : scene.frames) {
        ASSERT_EQ(frame["hops"].size(), 2U);
        EXPECT_EQ(frame["hops"][0]["router"], "b");
    }
    EXPECT_TRUE(scene.b.recordings().empty());
    EXPECT_FALSE(scene.a.is_active() || scene.b.is_active());
}

TEST(tracing, a_router_that_does_not_answer_is_named) {
    TraceScene scene;
    scene.connected = false;
    scene.run(400);
    EXPECT_EQ(scene.start["silent"], Json::array({"b"}));
}

TEST(tracing, a_router_watches_only_as_long_as_it_is_asked) {
    TraceScene scene;
    scene.run(2 * Tracing::kWatchMs);
    EXPECT_EQ(scene.b.recordings().size(), 1U);
    scene.connected = false;
    scene.run(Tracing::kWatchMs + 1);
    EXPECT_TRUE(scene.b.recordings().empty());
}

TEST(tracing, other_routers_and_operators_have_limits_of_their_own) {
    TraceScene scene;
    for (std::uint64_t trace = 0; trace < 20; ++trace) {
        scene.a.send("b", {.trace = trace, .rate = UINT64_MAX});
    }
    scene.run(10);
    EXPECT_EQ(scene.b.recordings().size(), Tracing::kWatchersMax);
    EXPECT_EQ(scene.b.recordings()[0]->options().rate, kTraceRate);
    std::array<Reply, Tracing::kOwnMax> own;
    std::ranges::generate(own, [&scene] { return begin_capture(scene.b, {}); });
    EXPECT_EQ(begin_capture(scene.b, {}).outcome.error().code, code::full);
    own.back() = {};
    EXPECT_NE(begin_capture(scene.b, {}).ongoing, nullptr);
}

TEST(trace_message, malformed_ones_are_refused) {
    for (const char* const text : {"",
                                   "[]",
                                   "{}",
                                   R"({"kind":7})",
                                   R"({"kind":"later"})",
                                   R"({"kind":"hop","hop":3})",
                                   R"({"kind":"hop","hop":{"at_ns":"x"}})"}) {
        EXPECT_FALSE(TraceMessage::decode(text)) << text;
    }
}

TEST(frame_report, a_header_that_claims_more_than_the_frame_has_is_described) {
    test::FrameSpec spec;
    spec.type = static_cast<routing::Type>(2);
    spec.addressing_strategy = 15;
    spec.tlvs = {3, 2, 0, 0, 1, 200};
    test::FrameBytes bytes = test::build(spec);
    bytes[test::message_offset(bytes) + 2] = 0x1f;
    const dataplane::FrameRecord record;
    const Json frame = describe_frame({&record, bytes, 0});
    EXPECT_EQ(frame["type"], "type 2");
    for (const char* const key : {"addressing", "traceparent", "capability"}) {
        EXPECT_TRUE(frame[key].is_null()) << key;
    }
}

}  // namespace
}  // namespace posthaste::controlplane
