// SPDX-License-Identifier: BSD-3-Clause
// Long floods in virtual time: frames arrive in proportion to those forwarded, a full ring loses
// them, and the ShedBudget is used up.
#include <gtest/gtest.h>
#include <rte_mbuf.h>

#include <functional>
#include <random>

#include "tests/support/ring_router.h"

using namespace posthaste;
using namespace posthaste::dataplane;
using namespace posthaste::test;

namespace {

enum class FloodFrames : std::uint8_t { ipv4, ipv6, vlan, mixed };

class flood : public testing::TestWithParam<FloodFrames> {
  protected:
    enum Level : unsigned { low = 1, normal = 5, high = 8, critical = 10 };

    static constexpr unsigned kErrorRate = 10;

    flood() {
        ForwardingState state = small_world();
        state.ports[kEdge].error_rate = state.ports[kTagged].error_rate = kErrorRate;
        router.publish(state);
    }

    static RingRouterOptions options() {
        // A device with VLANs forwards several bursts in a turn, and frames arrive between turns.
        const bool has_vlans = GetParam() >= FloodFrames::vlan;
        RingRouterOptions made{.mbufs = 8'191, .rx_ring = has_vlans ? 2'048U : 512U};
        made.worker.shed_saved_ms = 0;
        if (has_vlans) {
            made.edge_vlans = {{.port = kTagged, .vlan = 100}};
        }
        return made;
    }

    // `mixed` has both families, a VLAN tag, IPv4 options and chains.
    void offer(Level level) {
        const bool mixed = GetParam() == FloodFrames::mixed;
        FrameSpec spec{.priority = static_cast<std::uint8_t>(level << 4), .flags = flags};
        spec.payload.resize(40 + random() % 40);
        if (mixed ? random() % 2 == 0 : GetParam() == FloodFrames::vlan) {
            const bool ipv6 = mixed && random() % 2 == 0;
            spec.tag = 100;
            spec.destination_mac = mac(2);
            spec.destination_ip = ip(ipv6 ? "fd01::1" : "10.1.0.1");
            spec.source = agent(ipv6 ? kReceiverIpv6Tagged : kReceiverTagged);
            spec.source_mac = mac(ipv6 ? 23 : 22);
            spec.source_ip = ip(ipv6 ? "fd01::23" : "10.1.0.22");
            spec.source_port = ipv6 ? 5'023 : 5'022;
        } else if (mixed ? random() % 2 == 0 : GetParam() == FloodFrames::ipv6) {
            over_ipv6(spec);
        } else if (mixed) {
            spec.ipv4_options.resize(4 * (random() % 2), 1);
        }
        const FrameBytes bytes = build(spec);
        const std::vector<std::size_t> cuts(mixed && random() % 64 == 0 ? 1 : 0, bytes.size() - 8);
        rte_mbuf* const frame = router.make(bytes, cuts);
        ++offered[level];
        if (router.arrive(kEdge, frame)) {
            arrived_bytes[spec.tag ? kTagged : kEdge] += bytes.size();
        } else {
            rte_pktmbuf_free(frame);
            ++missed;
        }
    }

    // One turn of the worker. Returns how many messages it forwarded.
    unsigned step() {
        router.worker().run_once(now_ms);
        router.discard(kTagged);
        unsigned forwarded = 0;
        for (const FrameBytes& frame : router.leave(kEdge)) {
            const auto& header =
                *reinterpret_cast<const routing::WireHeader*>(&frame[message_offset(frame)]);
            if (header.type == static_cast<std::uint8_t>(routing::Type::message)) {
                ++delivered[header.priority_level()];
                ++forwarded;
            }
        }
        return forwarded;
    }

    // Offers `load` times the frames that the worker forwards, for so many times the ring's size.
    void run(unsigned load, unsigned rings, const std::function<Level()>& level) {
        const unsigned frames = rings * options().rx_ring;
        for (unsigned count = 0, forwarded = kBurstMax; count < frames; forwarded = step()) {
            ASSERT_GE(forwarded, kBurstMax);
            for (unsigned i = 0; i < load * forwarded; ++i, ++count) {
                offer(level());
            }
        }
    }

    void finish() {
        while (step() != 0) {
        }
        EXPECT_EQ(router.broken_law(), "");
        EXPECT_EQ(router.in_use(), 0U);
        for (const std::uint16_t port : {kEdge, kTagged}) {
            EXPECT_EQ(router.port(port).received_bytes.read(), arrived_bytes[port]);
            EXPECT_EQ(router.port(port).dropped.read(), router.drops(port, routing::Drop::shed));
        }
    }

    std::uint64_t shed_frames() const {
        return router.drops(kEdge, routing::Drop::shed) +
               router.drops(kTagged, routing::Drop::shed);
    }

    Level of_three() {
        const auto tenth = random() % 10;
        return tenth < 3 ? low : tenth < 9 ? normal : high;
    }

    RingRouter router{options()};
    std::mt19937 random{1};
    std::uint32_t now_ms = 1;
    std::uint16_t flags = 0;
    std::array<unsigned, 16> offered{};  // by priority
    std::array<unsigned, 16> delivered{};
    std::array<std::uint64_t, kPortCount> arrived_bytes{};
    unsigned missed = 0;
};

}  // namespace

TEST_P(flood, high_priority_gets_through_and_low_priority_goes_first) {
    const auto level = [this] { return of_three(); };
    run(2, 4, level);
    const unsigned low_at_first = delivered[low];
    run(5, 4, level);
    finish();
    EXPECT_EQ(missed, 0U);
    EXPECT_EQ(delivered[high], offered[high]);
    EXPECT_EQ(delivered[low], low_at_first);
}

TEST_P(flood, no_time_goes_to_shedding_the_highest_priority) {
    run(2, 5, [this] { return random() % 100 == 0 ? low : normal; });
    finish();
    EXPECT_GT(missed, 0U);
    EXPECT_LE(shed_frames(), offered[low]);
}

TEST_P(flood, a_rare_higher_priority_that_begins_later_gets_through_until_it_is_forgotten) {
    const auto level = [] { return high; };
    run(2, 4, level);
    EXPECT_EQ(shed_frames(), 0U);
    offer(critical);
    run(2, 3, level);
    missed = 0;
    for (unsigned i = 0; i < 2; ++i) {
        now_ms += ShedClassifier::kRememberedMs;
        run(4, 2, level);
        offer(critical);
        run(2, 1, level);
    }
    EXPECT_EQ(missed, 0U);
    now_ms += ShedClassifier::kRememberedMs + 1;
    const std::uint64_t before = shed_frames();
    run(2, 1, level);
    finish();
    EXPECT_EQ(shed_frames(), before);
    EXPECT_EQ(delivered[critical], offered[critical]);
}

TEST_P(flood, errors_keep_their_rate_and_the_others_are_counted) {
    flags = routing::flag::want_error;
    run(2, 3, [this] { return of_three(); });
    now_ms += 1'000;
    run(2, 1, [this] { return of_three(); });
    finish();
    const PortCounters& port = router.port(GetParam() == FloodFrames::vlan ? kTagged : kEdge);
    EXPECT_EQ(port.answered.read(), 2 * kErrorRate - 2) << "two stay for other senders";
    EXPECT_EQ(port.answered.read() + port.answers_suppressed.read(), port.dropped.read());
}

INSTANTIATE_TEST_SUITE_P(
    whatever_the_outer_headers,
    flood,
    testing::Values(FloodFrames::ipv4, FloodFrames::ipv6, FloodFrames::vlan, FloodFrames::mixed));
