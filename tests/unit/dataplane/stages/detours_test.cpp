// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/detours.h"

#include <gtest/gtest.h>

#include "tests/support/stage_run.h"

namespace posthaste::test {
namespace {

constexpr std::uint16_t kLabel = 5 << 10 | kRouterIpv6Number;

FrameSpec relayed_message() {
    FrameSpec spec;
    from_fabric(spec);
    spec.flags |= routing::flag::want_error;
    spec.payload = {1, 2, 3};
    return spec;
}

FrameBytes marked(FrameBytes frame, std::uint16_t label) {
    routing::mark_for_detour(&frame[message_offset(frame)], label);
    return frame;
}

const routing::WireHeader& header_of_frame(const FrameBytes& frame) {
    return *reinterpret_cast<const routing::WireHeader*>(&frame[message_offset(frame)]);
}

class RouterBetween : public StageRun {
  public:
    RouterBetween() { forwarding.detour_labels = {0, 1, kLabel}; }
};

TEST(detours, the_first_router_marks_the_frame_and_adds_no_byte) {
    FrameSpec spec;
    spec.destination = agent(kRemote);
    spec.payload.resize(1'408, 7);
    StageRun direct;
    StageRun detoured;
    detoured.forwarding.adjacencies[kRouter].detour = kLabel;
    ASSERT_TRUE(direct.run(FakeFrame(build(spec)), kEdge));
    ASSERT_TRUE(detoured.run(FakeFrame(build(spec)), kEdge));
    const FrameBytes sent = detoured.only_frame();
    EXPECT_EQ(sent, marked(direct.only_frame(), kLabel));
    EXPECT_EQ(header_of_frame(sent).type, 27);
    EXPECT_EQ(udp_checksum_field(sent), full_udp_checksum(sent));
}

TEST(detours, the_router_in_between_follows_the_label_and_not_the_destination) {
    for (const routing::Type type : {routing::Type::message, routing::Type::error}) {
        FrameSpec spec = relayed_message();  // for an agent that is attached here
        spec.type = type;
        spec.source = type == routing::Type::error ? routing::kRouterId : spec.source;
        RouterBetween run;
        ASSERT_TRUE(run.run(FakeFrame(marked(build(spec), kLabel)), kFabric));
        ASSERT_EQ(run.outcome(), "sent to " + std::to_string(kFabric));
        spec.source_mac = mac(kFabric + 1);
        spec.destination_mac = mac(78);
        spec.source_ip = ip("fd02::1");
        spec.destination_ip = ip("fd02::7");
        spec.destination_port = 4'750;
        --spec.hop_limit;
        EXPECT_EQ(run.only_frame(), as_sent(spec));
        EXPECT_FALSE(run.burst.misrouted.any());
    }
}

TEST(detours, a_frame_is_not_detoured_again_nor_sent_by_a_wrong_label) {
    for (unsigned fault = 0; fault < 4; ++fault) {
        RouterBetween run;
        run.forwarding.adjacencies[kRouterIpv6].detour = fault == 0 ? 0 : routing::kNoDetour;
        run.routers.set_out(kRouterIpv6Number, fault == 1);
        const std::uint16_t label = fault == 2 ? kRouterIpv6Number : fault == 3 ? 1'000 : kLabel;
        ASSERT_TRUE(run.run(FakeFrame(marked(build(relayed_message()), label)), kFabric));
        EXPECT_EQ(run.outcome(), "not_here, answered") << fault;
        const FrameBytes error = run.only_frame();
        EXPECT_EQ(header_of_frame(error).type, static_cast<std::uint8_t>(routing::Type::error));
    }
}

TEST(detours, an_agent_cannot_send_a_marked_frame) {
    FrameSpec spec;
    spec.payload.resize(kRouterIpv6Number);
    for (const std::uint16_t label : {kRouterIpv6Number, kLabel}) {
        RouterBetween run;
        run.forwarding.detour_labels[kRouterIpv6Number] = label;
        ASSERT_TRUE(run.run(FakeFrame(marked(build(spec), label)), kEdge));
        EXPECT_EQ(run.outcome(), label == kLabel ? "bad_length" : "bad_type");
    }
}

TEST(path_mtu, the_error_for_an_extended_frame_has_the_limit_of_the_path) {
    FrameSpec spec;
    spec.flags = routing::flag::want_error | 256;
    spec.payload.resize(1'309);
    for (const std::uint32_t to : {kReceiver, kRemote}) {
        StageRun run;
        run.forwarding.host_mtus = {{kEdge, ip("10.0.0.20"), 1'400}};
        run.forwarding.adjacencies[kRouter].bytes_max = 1'372;
        spec.destination = agent(to);
        ASSERT_TRUE(run.run(FakeFrame(build(spec)), kEdge));
        ASSERT_EQ(run.outcome(), "too_large, answered");
        const FrameBytes error = run.only_frame();
        EXPECT_EQ(FrameBytes(error.end() - 4, error.end()), (FrameBytes{9, 2, 0x05, 0x5c}));
    }
}

}  // namespace
}  // namespace posthaste::test
