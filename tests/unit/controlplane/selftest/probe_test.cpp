// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/selftest/probe.h"

#include <gtest/gtest.h>

#include "routing/frame/frame.h"

namespace {

using namespace posthaste;
using namespace posthaste::controlplane::selftest;

routing::Drop drop_of_router(const Probe& probe) {
    routing::PortRules rules;
    rules.mac = probe.destination;
    rules.vlan = probe.vlan;
    rules.ipv4_count = rules.ipv6_count = 1;
    rules.ipv4[0] = test_address(routing::Family::ipv4, 1);
    rules.ipv6[0] = test_address(routing::Family::ipv6, 1);
    const std::vector<std::uint8_t> frame = write_probe(probe, rules.udp_port, {1, 2});
    routing::FrameView view;
    const auto bytes = static_cast<std::uint32_t>(frame.size());
    return routing::parse_frame(frame, bytes, rules, routing::ChecksumHint::unknown, view).drop;
}

TEST(selftest_probe, a_probe_is_a_sound_datagram_and_no_message) {
    for (const routing::Family family : {routing::Family::ipv4, routing::Family::ipv6}) {
        Probe probe{.source = {{2, 0, 0, 0, 0, 1}},
                    .destination = {{2, 0, 0, 0, 0, 2}},
                    .vlan = 7,
                    .source_ip = test_address(family, 0),
                    .destination_ip = test_address(family, 1),
                    .ip_bytes = 1'499};
        EXPECT_EQ(drop_of_router(probe), routing::Drop::bad_magic);
        const std::vector<std::uint8_t> frame = write_probe(probe, 4747, {11, 12});
        EXPECT_EQ(frame.size(), 1'517U);
        const SeenProbe seen = read_probe(frame).value();
        EXPECT_EQ(seen.vlan, 7);
        EXPECT_EQ(seen.stamp.batch, 11U);
        EXPECT_EQ(seen.stamp.index, 12U);
        EXPECT_FALSE(read_probe(std::span(frame).first(60)));
        probe.wrong_checksum = true;
        EXPECT_EQ(drop_of_router(probe), routing::Drop::bad_checksum);
    }
}

}  // namespace
