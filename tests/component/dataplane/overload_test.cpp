// SPDX-License-Identifier: BSD-3-Clause
// Shedding, on rings that do not tell how full they are.
#include <gtest/gtest.h>
#include <rte_ethdev.h>

#include "tests/support/ring_router.h"

using namespace posthaste;
using namespace posthaste::dataplane;
using namespace posthaste::test;

namespace {

constexpr unsigned kRxRing = 512;
constexpr std::uint8_t kLow = 0x10;
constexpr std::uint8_t kNormal = 0x50;
constexpr std::uint8_t kHigh = 0x80;
constexpr std::uint8_t kCritical = 0xa0;
constexpr std::uint16_t kAcknowledge = 256 | 64;  // both with the flag `extended`
constexpr std::uint16_t kReport = 256 | 128;

struct Polling {
    std::uint16_t burst;
    std::uint16_t driver_gives;  // frames in a call, at most
};

// The driver's own receive function is asked for fewer frames.
eth_rx_burst_t whole_poll = nullptr;
std::uint16_t frames_in_a_poll = 0;

std::uint16_t short_poll(void* queue, rte_mbuf** frames, std::uint16_t most) {
    return whole_poll(queue, frames, std::min(most, frames_in_a_poll));
}

class overload : public testing::TestWithParam<Polling> {
  protected:
    overload() {
        for (std::uint16_t id = 0; id < RTE_MAX_ETHPORTS; ++id) {
            if (rte_eth_dev_is_valid_port(id) != 0) {
                whole_poll = std::exchange(rte_eth_fp_ops[id].rx_pkt_burst, short_poll);
            }
        }
        frames_in_a_poll = GetParam().driver_gives;
    }

    ~overload() override {
        router.turn();
        router.discard(kEdge);
        EXPECT_EQ(router.broken_law(), "");
    }

    static RingRouterOptions options() {
        RingRouterOptions made{.rx_ring = kRxRing, .tx_ring = 1'024};
        made.worker.burst = GetParam().burst;
        return made;
    }

    void offer(std::uint8_t priority, unsigned count = 1, std::uint16_t flags = 0) {
        for (unsigned i = 0; i < count; ++i) {
            router.arrive(kEdge,
                          build({.priority = priority, .flags = flags, .message = ++offered}));
        }
    }

    // The router does not know its source, so it is dropped unless it is shed.
    void offer_of_stranger(std::uint8_t priority, std::uint16_t flags, unsigned stranger) {
        router.arrive(
            kEdge,
            build({.priority = priority, .flags = flags, .source = agent(9'000 + stranger)}));
    }

    // One turn of the worker. Returns how many frames it sent, and counts them by priority.
    unsigned step() {
        router.worker().run_once(1);
        const std::vector<FrameBytes> frames = router.leave(kEdge);
        for (const FrameBytes& frame : frames) {
            const routing::WireHeader& header =
                *reinterpret_cast<const routing::WireHeader*>(&frame[message_offset(frame)]);
            if (header.type == static_cast<std::uint8_t>(routing::Type::error)) {
                ++errors;
            } else {
                EXPECT_GT(header.message, std::exchange(last_delivered, header.message))
                    << "in order";
                ++delivered[header.priority];
            }
        }
        return static_cast<unsigned>(frames.size());
    }

    void step_until_idle() {
        while (step() != 0) {
        }
    }

    // Sustained overload: refills the ring after each turn, in groups of eight frames.
    template <typename Offer>
    void keep_ring_full(const Offer& offer_eight) {
        for (std::uint64_t all = 0; all < std::uint64_t{11} * kRxRing; step()) {
            for (; all + 8 - router.port(kEdge).received.read() < kRxRing; all += 8) {
                offer_eight();
            }
        }
    }

    RingRouter router{options()};
    std::uint64_t offered = 0;
    std::uint64_t last_delivered = 0;
    unsigned errors = 0;
    std::map<std::uint8_t, unsigned> delivered;
};

}  // namespace

TEST_P(overload, nothing_is_shed_while_the_ring_is_half_full) {
    offer(kLow, kRxRing / 2);
    while (offered < 4 * kRxRing) {
        offer(kLow, step());
    }
    step_until_idle();
    EXPECT_EQ(router.drops(kEdge, routing::Drop::shed), 0U);
    EXPECT_EQ(delivered[kLow], offered);
}

TEST_P(overload, bursts_that_fit_the_ring_are_delivered_whole_at_any_priority) {
    for (unsigned burst = 0; burst < 12; ++burst) {
        const std::array priorities = {kLow, kNormal, kHigh, kCritical};
        for (unsigned i = 0; i < kRxRing - 1; ++i) {
            offer(priorities.at(i % (1 + burst % 4)));
        }
        step_until_idle();
    }
    EXPECT_EQ(delivered[kLow] + delivered[kNormal] + delivered[kHigh] + delivered[kCritical],
              offered);
}

TEST_P(overload, nothing_is_shed_after_a_pause_at_90_percent_load) {
    offer(kHigh);
    offer(kNormal, kRxRing - 2);
    for (unsigned forwarded = 0, sent = step(); sent != 0; sent = step()) {
        for (; sent > 0; --sent) {
            offer(kNormal, ++forwarded % 10 == 0 ? 0 : 1);
        }
    }
    EXPECT_GT(offered, 9 * kRxRing);
    EXPECT_EQ(delivered[kNormal] + delivered[kHigh], offered);
}

TEST_P(overload, a_burst_after_an_overload_is_delivered_whole) {
    keep_ring_full([this] { offer(kNormal, 8); });
    step_until_idle();
    EXPECT_GT(router.drops(kEdge, routing::Drop::shed), 0U);
    offer(kLow, kRxRing - 1);
    step_until_idle();
    EXPECT_EQ(delivered[kLow], kRxRing - 1);
}

TEST_P(overload, the_lowest_priority_is_shed_and_every_turn_forwards_a_burst) {
    const unsigned burst = GetParam().burst;
    offer(kNormal, kRxRing / 2 + kRxRing / 8);
    unsigned high = 0;
    for (unsigned forwarded = 0; forwarded < 3 * kRxRing;) {
        const unsigned sent = step();
        ASSERT_GE(sent, std::min<unsigned>(burst, GetParam().driver_gives));
        for (unsigned i = 0; i < sent; ++i, ++forwarded) {  // one and a half times as many
            offer(kNormal);
            if (forwarded % 2 == 0) {
                offer(kHigh);
                ++high;
            }
        }
    }
    step_until_idle();
    const std::uint64_t shed = router.drops(kEdge, routing::Drop::shed);
    EXPECT_EQ(delivered[kHigh], high);
    EXPECT_GT(shed, kRxRing);
    EXPECT_EQ(delivered[kNormal] + high + shed, offered);
    EXPECT_EQ(router.worker()
                  .counters()
                  .fast_path[kEdge]
                  .left[static_cast<std::size_t>(SlowReason::shed)]
                  .read(),
              shed);
}

TEST_P(overload, critical_messages_and_registrations_are_never_shed) {
    keep_ring_full([this] { offer(kCritical, 8); });
    router.arrive(kEdge, build(control_spec(routing::Type::register_agent)));
    step_until_idle();
    EXPECT_EQ(delivered[kCritical], offered);
    EXPECT_EQ(router.port(kEdge).punted.read(), 1U);
}

TEST_P(overload, a_message_above_the_cap_of_its_tenant_is_shed_and_forwarded_at_the_cap) {
    routing::FibEntry sender = *router.fib().find(agent(1));
    sender.tenant = 1;
    ASSERT_TRUE(router.fib().set(sender, 0));
    ForwardingState state = small_world();
    state.priority_caps.set(1, kLow >> 4);
    router.publish(state);
    unsigned uncapped = 0;
    keep_ring_full([&] {
        offer(kCritical, 7);
        offer_of_stranger(kNormal, 0, ++uncapped);
    });
    while (router.port(kEdge).received.read() < offered + uncapped) {
        step();
    }
    const std::uint64_t shed = router.drops(kEdge, routing::Drop::shed);
    EXPECT_GT(shed, 0U);
    EXPECT_GT(delivered[kLow], 0U);
    EXPECT_EQ(delivered[kLow] + shed, offered);
    EXPECT_EQ(router.drops(kEdge, routing::Drop::source_unknown), uncapped);
}

TEST_P(overload, the_sender_of_a_shed_message_gets_the_error_that_it_asked_for) {
    keep_ring_full([this] { offer(kNormal, 8, routing::flag::want_error); });
    step_until_idle();
    EXPECT_GT(errors, 0U);
    EXPECT_EQ(errors + router.port(kEdge).answers_suppressed.read(),
              router.drops(kEdge, routing::Drop::shed));
}

TEST_P(overload, frames_that_were_read_ahead_do_not_wait_at_a_port_that_is_down) {
    offer(kCritical, kRxRing - 1);
    while (delivered[kCritical] < kRxRing / 2) {
        step();
    }
    ForwardingState state = small_world();
    state.ports[kEdge].up = false;
    router.publish(state);
    step();
    EXPECT_EQ(router.port(kEdge).received.read(), offered);
    EXPECT_EQ(router.in_use(), 0U);
}

TEST_P(overload, one_sender_that_waits_for_reports_is_spared) {
    keep_ring_full([this] { offer(kNormal, 8, kAcknowledge); });
    step_until_idle();
    EXPECT_EQ(delivered[kNormal], offered);
}

TEST_P(overload, a_standing_window_loses_nothing_to_one_message_of_higher_priority) {
    offer(kNormal, kRxRing * 3 / 4, kAcknowledge);
    for (const unsigned rings : {11U, 14U}) {
        while (offered < std::uint64_t{rings} * kRxRing) {
            offer(kNormal, step(), kAcknowledge);
        }
        offer_of_stranger(kHigh, 0, 0);
    }
    router.turn();
    EXPECT_EQ(router.drops(kEdge, routing::Drop::shed), 0U);
}

TEST_P(overload, the_reports_of_a_whole_window_are_spared) {
    keep_ring_full([this] { offer(kNormal, 8, kReport); });
    step_until_idle();
    EXPECT_EQ(delivered[kNormal], offered);
}

TEST_P(overload, the_next_sender_is_spared_when_the_first_has_ended) {
    offer(kNormal, kRxRing - 1, kAcknowledge);
    while (offered < 2 * kRxRing) {
        offer(kNormal, step(), kAcknowledge);
    }
    const auto received = [this] { return router.port(kEdge).received.read(); };
    for (std::uint64_t all = offered; all < std::uint64_t{13} * kRxRing; step()) {
        for (; all - received() < kRxRing - 1; ++all) {
            offer_of_stranger(kNormal, kAcknowledge, 0);
        }
    }
    router.turn();
    EXPECT_EQ(router.drops(kEdge, routing::Drop::shed), 0U);
}

TEST_P(overload, many_senders_that_wait_for_reports_are_shed) {
    keep_ring_full([this] {
        for (unsigned i = 0; i < 8; ++i) {
            offer_of_stranger(kNormal, kAcknowledge, i);
        }
    });
    router.turn();
    EXPECT_GT(router.drops(kEdge, routing::Drop::shed), 0U);
}

TEST_P(overload, a_higher_priority_of_another_sender_ends_the_sparing) {
    keep_ring_full([this] {
        offer(kNormal, 7, kAcknowledge);
        offer_of_stranger(kHigh, 0, 0);
    });
    router.turn();
    EXPECT_GT(router.drops(kEdge, routing::Drop::shed), 0U);
}

TEST_P(overload, a_sender_is_spared_among_a_few_frames_of_others) {
    keep_ring_full([this] {
        offer_of_stranger(kNormal, kAcknowledge, static_cast<unsigned>(offered));
        offer(kNormal, 7, kAcknowledge);
    });
    router.turn();
    EXPECT_EQ(router.drops(kEdge, routing::Drop::shed), 0U);
}

INSTANTIATE_TEST_SUITE_P(
    whatever_the_bursts,
    overload,
    testing::Values(Polling{64, 64}, Polling{1, 64}, Polling{64, 32}, Polling{8, 3}));
