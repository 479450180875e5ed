// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/vlans/vlan_sorter.h"

#include <gtest/gtest.h>

#include <array>
#include <deque>
#include <map>
#include <vector>

#include "tests/support/fake_mbuf.h"

namespace posthaste::dataplane {
namespace {

// Port 7 has the device. Port 2 has VLAN 100, and port 3 has VLAN 4094.
class vlan_sorter : public ::testing::Test {
  protected:
    using Frames = std::vector<rte_mbuf*>;
    using ByPort = std::map<std::uint16_t, Frames>;

    static constexpr std::array<VlanPort, 2> kOthers = {{{2, 100}, {3, 4'094}}};

    rte_mbuf* frame(unsigned ethertype, unsigned next_word) {
        test::FrameBytes bytes(60);
        bytes[12] = static_cast<std::uint8_t>(ethertype >> 8);
        bytes[13] = static_cast<std::uint8_t>(ethertype);
        bytes[14] = static_cast<std::uint8_t>(next_word >> 8);
        bytes[15] = static_cast<std::uint8_t>(next_word);
        return made_.emplace_back(bytes).mbuf();
    }

    static void collect(VlanSorter& from, unsigned least, unsigned most, ByPort& taken) {
        for (auto batch = from.take(least, most); !batch.frames.empty();
             batch = from.take(least, most)) {
            EXPECT_GE(batch.frames.size(), least);
            EXPECT_LE(batch.frames.size(), most);
            Frames& frames = taken[batch.port];
            frames.insert(frames.end(), batch.frames.begin(), batch.frames.end());
        }
    }

    std::deque<test::FakeFrame> made_;
};

TEST_F(vlan_sorter, a_frame_goes_to_the_port_of_its_vlan_whatever_its_priority) {
    VlanSorter sorter(7, kOthers);
    const Frames frames = {frame(0x8100, 100), frame(0x8100, 4'094), frame(0x8100, 0xf000 | 100)};
    sorter.add(frames);
    ByPort taken;
    collect(sorter, 1, kBurstMax, taken);
    EXPECT_EQ(taken, (ByPort{{2, {frames[0], frames[2]}}, {3, {frames[1]}}}));
}

TEST_F(vlan_sorter, all_other_frames_go_to_the_port_that_has_the_device) {
    VlanSorter sorter(7, kOthers);
    const Frames frames = {frame(0x8100, 101), frame(0x0800, 100), frame(0x88a8, 100)};
    sorter.add(frames);
    ByPort taken;
    collect(sorter, 1, kBurstMax, taken);
    EXPECT_EQ(taken, (ByPort{{7, frames}}));
}

TEST_F(vlan_sorter, a_further_port_may_be_the_untagged_one) {
    VlanSorter sorter(7, std::array{VlanPort{2, 0}});
    const Frames frames = {frame(0x0800, 0x4500), frame(0x8100, 5), frame(0x8100, 0xa000)};
    sorter.add(frames);
    ByPort taken;
    collect(sorter, 1, kBurstMax, taken);
    EXPECT_EQ(taken, (ByPort{{2, {frames[0], frames[2]}}, {7, {frames[1]}}}));
}

TEST_F(vlan_sorter, full_bursts_and_the_rest_keep_the_order_of_each_port) {
    for (const unsigned burst : {1U, 8U, kBurstMax}) {
        VlanSorter sorter(7, kOthers);
        ByPort sent;
        ByPort taken;
        for (unsigned poll = 0; poll < 9; ++poll) {
            Frames frames;
            for (unsigned i = 0; i < kBurstMax; ++i) {
                const VlanPort& to = kOthers[i < poll ? 1 : 0];
                frames.push_back(sent[to.port].emplace_back(frame(0x8100, to.vlan)));
            }
            sorter.add(frames);
            collect(sorter, burst, burst, taken);
        }
        collect(sorter, 1, burst, taken);
        EXPECT_EQ(taken, sent) << "bursts of " << burst;
    }
}

}  // namespace
}  // namespace posthaste::dataplane
