// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/punt.h"

#include <gtest/gtest.h>
#include <rte_mbuf.h>

#include <algorithm>
#include <array>

#include "tests/support/stage_run.h"

using namespace posthaste::dataplane;

namespace {

rte_mbuf* tag(std::uintptr_t number) {
    return reinterpret_cast<rte_mbuf*>(number);
}

}  // namespace

TEST(spsc_ring, holds_what_fits_and_refuses_the_next) {
    for (const unsigned wanted : {1U, 3U, 4U, 500U}) {
        SpscRing<Injected> ring(wanted);
        EXPECT_GE(ring.capacity(), wanted);
        for (unsigned i = 0; i < ring.capacity(); ++i) {
            EXPECT_TRUE(ring.push({tag(i + 1), 0, InjectKind::transmit}));
        }
        EXPECT_FALSE(ring.push({tag(1), 0, InjectKind::transmit}));
        EXPECT_EQ(ring.size(), ring.capacity());
    }
}

TEST(spsc_ring, gives_the_elements_whole_and_in_order) {
    SpscRing<Punted> ring(7);
    std::uintptr_t pushed = 0;
    std::uintptr_t popped = 0;
    for (int round = 0; round < 100; ++round) {
        while (ring.push({tag(pushed + 1),
                          static_cast<std::uint16_t>(pushed),
                          static_cast<std::uint16_t>(pushed + 7),
                          PuntClass::hold})) {
            ++pushed;
        }
        std::array<Punted, 5> out;
        const unsigned count = ring.pop(out);
        EXPECT_EQ(count, 5U);
        for (unsigned i = 0; i < count; ++i) {
            EXPECT_EQ(out[i].frame, tag(popped + 1));
            EXPECT_EQ(out[i].ingress, static_cast<std::uint16_t>(popped));
            EXPECT_EQ(out[i].adjacency, static_cast<std::uint16_t>(popped + 7));
            EXPECT_EQ(out[i].why, PuntClass::hold);
            ++popped;
        }
    }
    EXPECT_EQ(ring.size(), pushed - popped);
}

TEST(punt_ring, a_port_leaves_places_for_the_others) {
    PuntRing ring(255, 3);
    const auto fill = [&ring](std::uint16_t port) {
        unsigned count = 0;
        while (ring.push({tag(1), port, 0, PuntClass::registration})) {
            ++count;
        }
        return count;
    };
    EXPECT_EQ(fill(0), 224U);
    EXPECT_EQ(fill(1), 10U);
    EXPECT_EQ(fill(2), 10U);
    std::array<Punted, 244> out;
    EXPECT_EQ(ring.pop(out), 244U);
    EXPECT_EQ(fill(1), 224U);
    PuntRing alone(255, 1);  // a single port has no limit
    for (unsigned count = 0; count < 255; ++count) {
        EXPECT_TRUE(alone.push({tag(1), 0, 0, PuntClass::registration}));
    }
}

TEST(punt, a_full_ring_takes_nothing_from_another_class) {
    PuntRings rings = make_punt_rings(1);
    std::array<rte_mbuf, 4> frames{};
    Burst burst{};
    burst.received = LaneMask::first(4);
    burst.live = burst.received;
    burst.ingress = 3;
    for (unsigned lane = 0; lane < 4; ++lane) {
        burst.frame[lane] = &frames[lane];
        burst.adjacency[lane] = 9;
    }
    burst.punt(0, PuntClass::registration);
    burst.punt(1, PuntClass::registration);
    burst.punt(2, PuntClass::neighbour);
    burst.punt(3, PuntClass::hold);
    punt(burst, rings);
    EXPECT_EQ(burst.punted, LaneMask(0b1101));
    EXPECT_EQ(burst.dropped, LaneMask(0b0010));
    EXPECT_EQ(burst.reason[1], posthaste::routing::Drop::punt_full);
    Punted item;
    ASSERT_EQ(posthaste::test::ring_of(rings, PuntClass::hold).pop(std::span(&item, 1)), 1U);
    EXPECT_EQ(item.adjacency, 9);
    ASSERT_EQ(posthaste::test::ring_of(rings, PuntClass::neighbour).pop(std::span(&item, 1)), 1U);
    EXPECT_EQ(item.adjacency, posthaste::routing::kNoAdjacency);  // of held frames only
}

TEST(punt, a_socket_with_many_requests_in_the_ring_leaves_room_for_another) {
    using namespace posthaste::test;
    StageRun run(511);
    FrameSpec query = control_spec(posthaste::routing::Type::query);
    for (unsigned i = 0; i < 600; ++i) {
        query.source = agent(1'000 + i);
        EXPECT_TRUE(run.run(FakeFrame(build(query)), kEdge));
    }
    EXPECT_EQ(ring_of(run.punts, PuntClass::registration).size(), 224U);
    ++query.source_port;
    EXPECT_TRUE(run.run(FakeFrame(build(query)), kEdge));
    EXPECT_TRUE(run.burst.punted.has(0));
}
