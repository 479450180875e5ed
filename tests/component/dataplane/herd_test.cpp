// SPDX-License-Identifier: BSD-3-Clause
// What a worker tells agents while the control thread takes no registration.
#include <gtest/gtest.h>

#include "routing/base/retry_schedule.h"
#include "routing/frame/answer_flags.h"
#include "tests/component/dataplane/fast_path_frames.h"

using namespace posthaste;
using namespace posthaste::test;

namespace {

FrameBytes register_with(std::initializer_list<routing::Tlv> types) {
    std::vector<std::uint8_t> payload;
    for (const routing::Tlv type : types) {
        payload.insert(payload.end(), {static_cast<std::uint8_t>(type), 1, 0});
    }
    payload.resize(64);
    return build(control_spec(routing::Type::register_agent, payload));
}

RingRouterOptions with_small_ring() {
    RingRouterOptions options;
    options.worker.punt_ring = 63;
    return options;
}

class herd : public testing::Test {
  protected:
    herd() {
        dataplane::ForwardingState state = small_world();
        state.registrations_per_second = 100;
        state.ports[kEdge].error_rate = 1;
        router_.publish(state);
    }

    // The times that the answers tell.
    std::vector<std::uint32_t> send(const FrameBytes& frame, unsigned count) {
        for (unsigned i = 0; i < count; ++i) {
            router_.arrive(kEdge, frame);
            router_.worker().run_once(1);
        }
        std::vector<std::uint32_t> waits_ms;
        for (const FrameBytes& answer : router_.leave(kEdge)) {
            routing::TlvReader tlvs(
                std::span{answer}.subspan(message_offset(answer) + routing::kHeaderBytesMin));
            EXPECT_TRUE(tlvs.next());
            EXPECT_EQ(tlvs.type(), static_cast<std::uint8_t>(routing::Tlv::retry_ms));
            waits_ms.push_back(routing::read_u32(tlvs.value()));
        }
        return waits_ms;
    }

    RingRouter router_{with_small_ring()};
};

}  // namespace

TEST_F(herd, each_register_without_room_gets_its_own_time_beyond_the_error_rate) {
    const std::vector<std::uint32_t> waits_ms = send(register_with({}), 150);
    ASSERT_GE(waits_ms.size(), 150U - 63);
    for (std::uint32_t i = 0; i < waits_ms.size(); ++i) {
        EXPECT_EQ(waits_ms[i], routing::RetrySchedule::kWaitMinMs + 10 * i);
    }
    EXPECT_GT(router_.worker().herd(kEdge).back_at_ms.read(), waits_ms.back());
}

TEST_F(herd, half_of_the_ring_stays_for_registers_that_have_a_cookie) {
    using routing::Tlv;
    EXPECT_EQ(send(register_with({Tlv::public_key}), 40).size(), 9U);
    EXPECT_EQ(send(register_with({Tlv::public_key, Tlv::cookie}), 20).size(), 0U);
}

// Otherwise a million idle agents would beat once a second as soon as the router has trouble.
TEST_F(herd, an_ack_tells_the_interval_beside_other_news) {
    dataplane::ForwardingState state = small_world();
    state.heartbeat_ms = 0x1234;
    state.condition = routing::RouterCondition::no_moves;
    const auto tlvs_of_ack = [&] {
        CapabilityRouter router(with_small_ring());
        router.publish(state);
        FrameSpec heartbeat = control_spec(routing::Type::heartbeat, std::vector<std::uint8_t>(64));
        heartbeat.flags = routing::flag::extended;
        router.arrive(kEdge, build(heartbeat));
        router.turn();
        const FrameBytes ack = router.leave(kEdge).at(0);
        const auto tlvs =
            static_cast<std::ptrdiff_t>(message_offset(ack) + routing::kHeaderBytesMin);
        return FrameBytes(ack.begin() + tlvs, ack.end());
    };
    EXPECT_EQ(tlvs_of_ack(), (FrameBytes{49, 1, 1, 50, 4, 0, 0, 0x12, 0x34}));
    state.acks_omit_condition = true;
    EXPECT_EQ(tlvs_of_ack(), (FrameBytes{50, 4, 0, 0, 0x12, 0x34}));
}

TEST_F(herd, times_follow_the_measured_rate_and_go_on_when_its_schedule_is_full) {
    dataplane::ForwardingState state = small_world();
    state.retries_per_second = 1;
    router_.publish(state);
    const std::vector<std::uint32_t> waits_ms = send(register_with({}), 150);
    ASSERT_GE(waits_ms.size(), 150U - 63);
    EXPECT_EQ(waits_ms[1] - waits_ms[0], 1'000U);
    for (const std::uint32_t wait_ms : std::span(waits_ms).subspan(20)) {
        EXPECT_GE(wait_ms, routing::RetrySchedule::kWaitMaxMs / 2);
        EXPECT_LT(wait_ms, routing::RetrySchedule::kWaitMaxMs);
    }
}
