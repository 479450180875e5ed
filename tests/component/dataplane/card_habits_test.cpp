// SPDX-License-Identifier: BSD-3-Clause
// Ports on stand-in cards, which filter, count and fail as their drivers' sources say. Each card
// receives what it sends.
#include <algorithm>
#include <utility>

#include "dataplane/stages/receive.h"
#include "dataplane/stages/stripped_tags.h"
#include "tests/component/dataplane/port_bench.h"
#include "tests/support/stand_in_card.h"

namespace posthaste::dataplane {
namespace {

using routing::Mac;

constexpr Mac kStranger{{2, 0, 0, 0, 0, 9}};
constexpr Mac kVirtualIpv4{{0, 0, 0x5e, 0, 1, 7}};
constexpr Mac kVirtualIpv6{{0, 0, 0x5e, 0, 2, 7}};
constexpr Mac kVrrpGroup{{1, 0, 0x5e, 0, 0, 0x12}};
constexpr Mac kLacpGroup{{1, 0x80, 0xc2, 0, 0, 2}};

class CardHabits : public PortTest {
  protected:
    void TearDown() override {
        if (port_ != nullptr) {
            EXPECT_EQ(card().forbidden_calls, 0U);
        }
        port_.reset();
        support::use_card_model("");
        PortTest::TearDown();
    }

    // The error, or "".
    std::string open(const char* model, PortOptions wanted = {}) {
        port_.reset();
        support::use_card_model(model);
        wanted.name = "p0";
        wanted.device = "0000:af:00.0";
        wanted.pool = pool_.get();
        auto port = Port::open(wanted);
        port_ = port ? std::move(*port) : nullptr;
        return port ? "" : port.error();
    }

    [[nodiscard]] support::StandInCard& card() const { return *support::stand_in(port_->ethdev()); }

    bool passes(const Mac& to, std::uint16_t vlan = 0, const Mac& from = kStranger) {
        transmit(to, vlan, from);
        return receive(*port_).size() == 1;
    }

    void transmit(const Mac& to, std::uint16_t vlan, const Mac& from) {
        rte_mbuf* frame = rte_pktmbuf_alloc(pool_.get());
        auto* const bytes = reinterpret_cast<std::uint8_t*>(rte_pktmbuf_append(frame, 64));
        std::fill_n(bytes, 64, 0);
        std::ranges::copy(to.bytes, bytes);
        std::ranges::copy(from.bytes, bytes + 6);
        bytes[12] = vlan == 0 ? 0x08 : 0x81;
        bytes[14] = static_cast<std::uint8_t>(vlan >> 8);
        bytes[15] = static_cast<std::uint8_t>(vlan);
        EXPECT_EQ(rte_eth_tx_burst(port_->ethdev(), 0, &frame, 1), 1);
    }

    bool reset() {
        card().obey("reset");
        port_ = port_->hand_over();
        return port_->reset().has_value();
    }

    bool has_missed(std::uint64_t frames) {
        return support::eventually([&] { return port_->stats().rx_missed == frames; });
    }

    std::unique_ptr<Port> port_;
};

class AllCardHabits : public CardHabits, public testing::WithParamInterface<const char*> {};

class FilterCardHabits : public AllCardHabits {};

std::string model_name(const testing::TestParamInfo<const char*>& model) {
    return model.param;
}

INSTANTIATE_TEST_SUITE_P(
    models,
    AllCardHabits,
    testing::Values("bnxt", "ena", "i40e", "iavf", "iavf_untrusted", "ice", "ixgbe", "mlx5"),
    model_name);
INSTANTIATE_TEST_SUITE_P(models,
                         FilterCardHabits,
                         testing::Values("bnxt", "i40e", "iavf", "ice", "ixgbe", "mlx5"),
                         model_name);

TEST_P(FilterCardHabits, a_tagged_port_gets_its_vlan_and_its_address_only) {
    ASSERT_EQ(open(GetParam(), {.vlan = 100, .mac = Mac{{2, 0, 0, 0, 0, 3}}}), "");
    EXPECT_TRUE(passes(port_->mac(), 100));
    EXPECT_FALSE(passes(port_->mac(), 101));
    EXPECT_FALSE(passes(kVirtualIpv4, 100));
}

TEST_P(AllCardHabits, tagged_and_untagged_ports_share_a_card_also_after_a_restart_or_reset) {
    ASSERT_EQ(open(GetParam(), {.other_vlans = {100, 4'000, 100}}), "");
    const auto all_pass = [&] {
        return passes(port_->mac()) && passes(port_->mac(), 100) && passes(port_->mac(), 4'000);
    };
    EXPECT_TRUE(all_pass());
    port_->stop();
    ASSERT_TRUE(port_->start());
    EXPECT_TRUE(all_pass());
    ASSERT_TRUE(reset());
    EXPECT_TRUE(all_pass());
}

TEST_P(FilterCardHabits, a_shared_address_gets_its_frames_and_the_masters_advertisements) {
    ASSERT_EQ(
        open(GetParam(),
             {.vlan = 100, .groups = {kVrrpGroup}, .virtual_macs = {kVirtualIpv4, kVirtualIpv6}}),
        "");
    for (const bool after_reset : {false, true}) {
        ASSERT_TRUE(!after_reset || reset());
        for (const Mac& shared : {kVirtualIpv4, kVirtualIpv6}) {
            EXPECT_TRUE(passes(shared, 100)) << after_reset;
            EXPECT_TRUE(passes(kVrrpGroup, 100, shared)) << after_reset;
        }
    }
}

TEST_F(CardHabits, a_stripped_tag_is_put_back_unless_it_is_the_vlan_of_the_host) {
    // The VLAN id with which a worker sees a frame that was sent with this tag; 0: untagged.
    const auto seen_as = [this](std::uint16_t tag) {
        card().obey("strips-tags");
        transmit(port_->mac(), tag, kStranger);
        rte_mbuf* frame = nullptr;
        if (receive_frames(port_->ethdev(), 0, &frame, 1) != 1) {
            return -1;
        }
        const auto* const bytes = rte_pktmbuf_mtod(frame, const std::uint8_t*);
        const int vlan = bytes[12] == 0x81 ? (bytes[14] & 0x0f) << 8 | bytes[15] : 0;
        EXPECT_TRUE(std::ranges::equal(std::span(bytes + 6, 6), kStranger.bytes));
        EXPECT_EQ(frame->pkt_len, tag != 0 && vlan == 0 ? 60U : 64U);
        rte_pktmbuf_free(frame);
        return vlan;
    };
    constexpr std::uint16_t kPriority5 = 0xa000;
    ASSERT_EQ(open("igbvf", {.other_vlans = {100}}), "");
    EXPECT_EQ(seen_as(100), 100);
    EXPECT_EQ(seen_as(kPriority5 | 4'000), 4'000);
    EXPECT_EQ(seen_as(kPriority5), 0);
    EXPECT_EQ(seen_as(0), 0);
    ASSERT_EQ(open("iavf"), "");
    EXPECT_EQ(seen_as(100), 100);
    ASSERT_EQ(open("igbvf"), "");
    EXPECT_EQ(seen_as(100), 0);
    ASSERT_TRUE(reset());
    EXPECT_EQ(seen_as(100), 0);
}

TEST_F(CardHabits, an_82599_function_in_a_vlan_of_its_host_receives_it_untagged) {
    ASSERT_EQ(open("ixgbevf_in_vlan"), "");
    for (const bool after_reset : {false, true}) {
        ASSERT_TRUE(!after_reset || reset());
        transmit(port_->mac(), 0, kStranger);
        rte_mbuf* frame = nullptr;
        ASSERT_EQ(receive_frames(port_->ethdev(), 0, &frame, 1), 1);
        EXPECT_EQ(rte_pktmbuf_mtod(frame, const std::uint8_t*)[12], 0x08);
        rte_pktmbuf_free(frame);
    }
    EXPECT_EQ(open("ixgbevf_in_vlan", {.vlan = 100}),
              "port p0 (0000:af:00.0): vlan = 100 is refused by the host of this virtual function; "
              "if the host has set a VLAN for it, remove vlan");
}

TEST_F(CardHabits, a_stripped_tag_that_cannot_be_put_back_makes_the_frame_foreign) {
    for (const bool has_two_tags : {false, true}) {
        rte_mbuf* frame = rte_pktmbuf_alloc(pool_.get());
        frame->data_off = has_two_tags ? frame->data_off : 0;
        std::fill_n(rte_pktmbuf_append(frame, 64), 64, 0);
        frame->ol_flags = has_two_tags ? kStrippedTagFlags : RTE_MBUF_F_RX_VLAN_STRIPPED;
        frame->vlan_tci = 100;
        frame->vlan_tci_outer = 200;
        restore_stripped_tags({&frame, 1});
        EXPECT_TRUE(std::ranges::equal(std::span(rte_pktmbuf_mtod(frame, std::uint8_t*) + 12, 4),
                                       std::array{0x81, 0x00, 0x0f, 0xff}));
        rte_pktmbuf_free(frame);
    }
}

TEST_F(CardHabits, a_card_that_cannot_receive_a_shared_address_says_so) {
    const std::string refusal =
        "port p0 (0000:af:00.0): shared_address needs the MAC address 00:00:5e:00:01:07, which the "
        "device refuses: ";
    EXPECT_EQ(open("ena", {.virtual_macs = {kVirtualIpv4}}), refusal + "Operation not supported");
    EXPECT_EQ(open("iavf_untrusted", {.virtual_macs = {kVirtualIpv4}}),
              refusal +
                  "Input/output error; on the host: ip link set INTERFACE vf NUMBER trust on "
                  "spoofchk off");
}

TEST_P(AllCardHabits, groups_arrive_also_after_a_change) {
    ASSERT_EQ(open(GetParam(), {.groups = {kVrrpGroup}}), "");
    EXPECT_TRUE(passes(kVrrpGroup));
    port_->set_groups({kVrrpGroup, kVrrpGroup, kLacpGroup});
    EXPECT_TRUE(passes(kVrrpGroup));
    EXPECT_TRUE(passes(kLacpGroup));
}

TEST_P(FilterCardHabits, lacp_arrives_without_being_listed) {
    ASSERT_EQ(open(GetParam(), {.vlan = 100, .groups = {kVrrpGroup}}), "");
    EXPECT_TRUE(passes(kLacpGroup));
}

TEST_F(CardHabits, mlx5_is_told_each_group_once) {
    ASSERT_EQ(open("mlx5", {.groups = {kVrrpGroup, kVrrpGroup, kLacpGroup}}), "");
    EXPECT_EQ(card().groups.size(), 2U);
}

TEST_P(FilterCardHabits, a_member_keeps_its_vlans_when_the_bond_changes_its_address) {
    ASSERT_EQ(open(GetParam(), {.vlan = 100, .bond_member = true}), "");
    rte_ether_addr of_bond{{2, 0, 0, 0, 0, 4}};
    ASSERT_EQ(rte_eth_dev_default_mac_addr_set(port_->ethdev(), &of_bond), 0);
    EXPECT_TRUE(passes(Mac{{2, 0, 0, 0, 0, 4}}, 100));
}

TEST_P(AllCardHabits, polls_of_a_busy_queue_stay_full) {
    ASSERT_EQ(open(GetParam(), {.rx_descriptors = 256}), "");
    port_->set_groups({Mac{{7, 7, 7, 7, 7, 7}}});
    for (unsigned round = 0; round < 50; ++round) {
        for (unsigned i = 0; i < kBurstMax; ++i) {
            ASSERT_TRUE(send(*port_, 64, 7));
        }
        std::array<rte_mbuf*, kBurstMax> frames;
        const unsigned count = receive_frames(port_->ethdev(), 0, frames.data(), kBurstMax);
        rte_pktmbuf_free_bulk(frames.data(), count);
        ASSERT_EQ(count, kBurstMax) << "in poll " << round;
    }
}

TEST_F(CardHabits, the_smallest_ring_is_refilled) {
    for (const char* const model : {"ice", "ixgbe"}) {
        ASSERT_EQ(open(model, {.rx_descriptors = 32}), "");
        for (unsigned frame = 0; frame < 300; ++frame) {
            ASSERT_TRUE(passes(port_->mac())) << model << ", frame " << frame;
        }
    }
}

TEST_P(AllCardHabits, each_lost_frame_is_counted_once_and_outlives_a_reset) {
    ASSERT_EQ(open(GetParam()), "");
    card().obey("lose 1000");
    ASSERT_TRUE(has_missed(1'000));
    if (!card().model->reset_frees_state) {
        card().obey("resets-fail");
        EXPECT_FALSE(reset());
        EXPECT_EQ(port_->stats().rx_missed, 1'000U);
        card().obey("resets-work");
    }
    ASSERT_TRUE(reset());
    card().obey("lose 7");
    EXPECT_TRUE(has_missed(1'007));
}

TEST_F(CardHabits, a_host_that_hangs_does_not_stop_the_caller) {
    for (const char* const model : {"ena", "iavf"}) {
        ASSERT_EQ(open(model), "");
        card().obey("lose 5");
        ASSERT_TRUE(has_missed(5));
        card().obey("host-hangs");
        EXPECT_TRUE(support::eventually(
            [&] { return port_->stats().rx_missed == 5 && card().waiting_for_host == 1; }));
        card().obey("lose 1");
        card().obey("host-answers");
        EXPECT_TRUE(has_missed(6));
    }
}

TEST_F(CardHabits, a_card_that_recovers_is_down_and_left_alone) {
    ASSERT_EQ(open("bnxt"), "");
    card().obey("lose 10");
    ASSERT_TRUE(has_missed(10));
    card().obey("recovering");
    EXPECT_EQ(port_->state(), DeviceState::recovering);
    EXPECT_FALSE(is_broken(port_->state()));
    EXPECT_FALSE(port_->link_up());
    EXPECT_EQ(port_->stats().rx_missed, 10U);
    port_->set_groups({kVrrpGroup});
    card().obey("recovered");
    EXPECT_TRUE(port_->link_up());
    EXPECT_TRUE(passes(kVrrpGroup));
    EXPECT_EQ(port_->stats().rx_missed, 10U);
}

}  // namespace
}  // namespace posthaste::dataplane
