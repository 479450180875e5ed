// SPDX-License-Identifier: BSD-3-Clause
// Goal: cards of which no machine here has one are asked for what they can do, and told what they
// must be told. Method: this program defines the functions of DPDK that Port calls; they take the
// place of the library's and play a card whose properties the test chooses.
#include <gtest/gtest.h>
#include <rte_ethdev.h>
#include <rte_ring.h>
#include <rte_timer.h>

#include <algorithm>
#include <bit>
#include <cstdlib>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "dataplane/ports/port.h"

namespace {

struct Card {
    // What it is.
    std::string address = "0000:af:00.0";
    std::string port_name = address;
    const char* driver = "net_ixgbe";
    std::uint16_t queues_max = 16;
    std::uint64_t rss = RTE_ETH_RSS_NONFRAG_IPV4_UDP | RTE_ETH_RSS_NONFRAG_IPV6_UDP;
    std::uint32_t flags = RTE_ETH_DEV_INTR_RMV;
    std::uint16_t spread_table = RTE_ETH_RSS_RETA_SIZE_128;
    std::uint64_t rx_offloads = 0;
    std::uint64_t tx_offloads = RTE_ETH_TX_OFFLOAD_MULTI_SEGS;
    unsigned looks_without_link = 0;
    int reset_result = 0;
    // What it was told.
    std::uint16_t rx_queues = 0;
    std::uint16_t tx_queues = 0;
    std::uint16_t rx_descriptors = 0;
    std::uint64_t hashed = 0;
    std::uint64_t offloads = 0;
    std::uint64_t offloads_sent = 0;
    bool drops_when_full = false;
    std::uint16_t vlan = 0;
    bool started = false;
    bool closed = false;
    bool reports_removal = false;
    std::vector<rte_ether_addr> groups;
    unsigned resets = 0;
    unsigned timer_runs = 0;
    std::map<rte_eth_event_type, rte_eth_dev_cb_fn> listeners;

    // As the driver does it, on a thread of its own.
    void report(rte_eth_event_type event) const { listeners.at(event)(0, event, nullptr, nullptr); }
};

Card card;

}  // namespace

extern "C" {

int rte_eth_dev_get_port_by_name(const char* name, std::uint16_t* port) {
    *port = 0;
    return card.port_name == name ? 0 : -ENODEV;
}

int rte_eth_dev_is_valid_port(std::uint16_t port) {
    return port == 0 ? 1 : 0;
}

// DPDK keeps what a device is to itself.
const char* rte_dev_name(const rte_device* /*device*/) {
    return card.address.c_str();
}

int rte_eal_hotplug_add(const char* /*bus*/, const char* /*name*/, const char* /*arguments*/) {
    return -ENODEV;
}

int rte_eth_dev_info_get(std::uint16_t /*port*/, rte_eth_dev_info* info) {
    *info = {};
    info->driver_name = card.driver;
    info->max_rx_queues = info->max_tx_queues = card.queues_max;
    info->flow_type_rss_offloads = card.rss;
    info->rx_offload_capa = card.rx_offloads;
    info->tx_offload_capa = card.tx_offloads;
    info->reta_size = card.spread_table;
    info->dev_flags = &card.flags;
    info->device = reinterpret_cast<rte_device*>(&card);
    info->max_mtu = 9'000;
    info->max_rx_pktlen = 9'018;
    return 0;
}

int rte_eth_dev_configure(std::uint16_t /*port*/,
                          std::uint16_t rx_queues,
                          std::uint16_t tx_queues,
                          const rte_eth_conf* conf) {
    card.rx_queues = rx_queues;
    card.tx_queues = tx_queues;
    card.reports_removal = conf->intr_conf.rmv != 0;
    card.offloads = conf->rxmode.offloads;
    card.offloads_sent = conf->txmode.offloads;
    card.hashed = conf->rx_adv_conf.rss_conf.rss_hf;
    return 0;
}

int rte_eth_dev_adjust_nb_rx_tx_desc(std::uint16_t /*port*/,
                                     std::uint16_t* /*rx*/,
                                     std::uint16_t* /*tx*/) {
    return 0;  // as ixgbe and ena, which take fewer numbers than they say
}

int rte_eth_dev_socket_id(std::uint16_t /*port*/) {
    return 0;
}

int rte_eth_rx_queue_setup(std::uint16_t /*port*/,
                           std::uint16_t /*queue*/,
                           std::uint16_t descriptors,
                           unsigned /*socket*/,
                           const rte_eth_rxconf* conf,
                           rte_mempool* /*pool*/) {
    card.rx_descriptors = descriptors;
    card.drops_when_full = conf != nullptr && conf->rx_drop_en != 0;
    return std::has_single_bit(descriptors) ? 0 : -EINVAL;
}

int rte_eth_tx_queue_setup(std::uint16_t /*port*/,
                           std::uint16_t /*queue*/,
                           std::uint16_t descriptors,
                           unsigned /*socket*/,
                           const rte_eth_txconf* /*conf*/) {
    return std::has_single_bit(descriptors) ? 0 : -EINVAL;
}

int rte_eth_macaddr_get(std::uint16_t /*port*/, rte_ether_addr* address) {
    *address = {{0x02, 0, 0, 0, 0, 1}};
    return 0;
}

int rte_eth_allmulticast_enable(std::uint16_t /*port*/) {
    return 0;
}

int rte_eth_dev_set_mc_addr_list(std::uint16_t /*port*/,
                                 rte_ether_addr* list,
                                 std::uint32_t count) {
    card.groups.assign(list, list + count);
    return 0;
}

int rte_eth_dev_set_mtu(std::uint16_t /*port*/, std::uint16_t /*mtu*/) {
    return 0;
}

int rte_eth_dev_vlan_filter(std::uint16_t /*port*/, std::uint16_t vlan, int on) {
    card.vlan = on != 0 ? vlan : std::uint16_t{0};
    return 0;
}

int rte_eth_dev_start(std::uint16_t /*port*/) {
    card.started = true;
    card.groups.clear();  // as ixgbe
    return 0;
}

int rte_eth_dev_stop(std::uint16_t /*port*/) {
    card.started = false;
    return 0;
}

int rte_eth_dev_close(std::uint16_t /*port*/) {
    card.closed = true;
    return 0;
}

// Drivers end and begin anew: what they were told is gone.
int rte_eth_dev_reset(std::uint16_t /*port*/) {
    ++card.resets;
    if (card.reset_result == 0) {
        card.started = false;
        card.rx_queues = card.tx_queues = card.rx_descriptors = card.vlan = 0;
    }
    return card.reset_result;
}

int rte_eth_dev_callback_register(std::uint16_t /*port*/,
                                  rte_eth_event_type event,
                                  rte_eth_dev_cb_fn listener,
                                  void* /*argument*/) {
    card.listeners[event] = listener;
    return 0;
}

int rte_eth_dev_callback_unregister(std::uint16_t /*port*/,
                                    rte_eth_event_type event,
                                    rte_eth_dev_cb_fn /*listener*/,
                                    void* /*argument*/) {
    card.listeners.erase(event);
    return 0;
}

int rte_timer_manage() {
    ++card.timer_runs;
    return 0;
}

int rte_eth_link_get_nowait(std::uint16_t /*port*/, rte_eth_link* link) {
    *link = {};
    link->link_status = card.looks_without_link == 0 ? RTE_ETH_LINK_UP : RTE_ETH_LINK_DOWN;
    card.looks_without_link -= std::min(card.looks_without_link, 1U);
    return 0;
}

// Without EAL there is no memory of its own for a ring.
rte_ring* rte_ring_create(const char* name, unsigned count, int /*socket*/, unsigned flags) {
    const auto bytes = static_cast<std::size_t>(rte_ring_get_memsize(count));
    auto* const ring = static_cast<rte_ring*>(
        std::aligned_alloc(RTE_CACHE_LINE_SIZE, RTE_ALIGN_CEIL(bytes, RTE_CACHE_LINE_SIZE)));
    return rte_ring_init(ring, name, count, flags) == 0 ? ring : nullptr;
}

void rte_ring_free(rte_ring* ring) {
    std::free(ring);
}

}  // extern "C"

namespace posthaste::dataplane {
namespace {

class cards : public testing::Test {
  protected:
    void SetUp() override { card = Card{}; }

    std::unique_ptr<Port> open(const PortOptions& changed) {
        PortOptions wanted = changed;
        wanted.name = "p0";
        wanted.device = wanted.device.empty() ? card.address : wanted.device;
        auto port = Port::open(wanted);
        EXPECT_TRUE(port.has_value()) << port.error();
        return port.has_value() ? std::move(*port) : nullptr;
    }
};

TEST_F(cards, virtio_has_its_queues_in_pairs_and_spreads_without_rss) {
    card.driver = "net_virtio";
    card.queues_max = 4;
    card.rss = 0;
    ASSERT_NE(open({.tx_queues = 2}), nullptr);
    EXPECT_EQ(card.tx_queues, 1) << "the device would fill a second pair, which nobody polls";
    ASSERT_NE(open({.rx_queues = 2, .tx_queues = 2}), nullptr);
    EXPECT_EQ(card.rx_queues, 2);
    EXPECT_EQ(card.tx_queues, 2);
}

TEST_F(cards, a_card_of_its_own_has_a_transmit_queue_for_each_worker) {
    ASSERT_NE(open({.tx_queues = 3}), nullptr);
    EXPECT_EQ(card.rx_queues, 1);
    EXPECT_EQ(card.tx_queues, 3);
    EXPECT_FALSE(card.drops_when_full);
}

TEST_F(cards, a_full_queue_does_not_stop_the_others) {
    ASSERT_NE(open({.rx_queues = 4, .tx_queues = 4}), nullptr);
    EXPECT_TRUE(card.drops_when_full);
}

TEST_F(cards, descriptors_are_a_number_that_every_card_takes) {
    ASSERT_NE(open({.rx_descriptors = 1'000, .tx_descriptors = 300}), nullptr);
    EXPECT_EQ(card.rx_descriptors, 1'024);
}

TEST_F(cards, one_that_can_filter_tags_is_told_ours) {
    ASSERT_NE(open({.vlan = 100}), nullptr);
    EXPECT_EQ(card.vlan, 0) << "it cannot";
    card.rx_offloads = RTE_ETH_RX_OFFLOAD_VLAN_FILTER;
    ASSERT_NE(open({.vlan = 100}), nullptr);
    EXPECT_EQ(card.vlan, 100);
    EXPECT_NE(card.offloads & RTE_ETH_RX_OFFLOAD_VLAN_FILTER, 0U);
}

TEST_F(cards, link_may_come_late_or_not_at_all) {
    card.looks_without_link = 3;
    auto late = open({.link_wait_ms = 5'000});
    ASSERT_NE(late, nullptr);
    EXPECT_TRUE(late->link_up());
    late.reset();
    card.looks_without_link = ~0U;
    const auto never = open({.link_wait_ms = 10});
    ASSERT_NE(never, nullptr);
    EXPECT_TRUE(never->started());
    EXPECT_FALSE(never->link_up());
}

TEST_F(cards, groups_are_told_after_each_start_and_when_they_change) {
    const routing::Mac one{{0x33, 0x33, 0, 0, 0, 1}};
    const routing::Mac ours{{0x33, 0x33, 0xff, 0, 0, 1}};
    const auto port = open({.groups = {one, ours}});
    ASSERT_NE(port, nullptr);
    ASSERT_EQ(card.groups.size(), 2U);
    EXPECT_EQ(card.groups[1].addr_bytes[2], 0xff);
    port->stop();
    ASSERT_TRUE(port->start().has_value());
    EXPECT_EQ(card.groups.size(), 2U);
    port->set_groups({one});
    EXPECT_EQ(card.groups.size(), 1U);
}

TEST_F(cards, one_that_hashes_no_udp_ports_spreads_by_addresses) {
    card.driver = "net_vmxnet3";
    card.rss = RTE_ETH_RSS_IPV4 | RTE_ETH_RSS_NONFRAG_IPV4_TCP | RTE_ETH_RSS_IPV6;
    ASSERT_NE(open({.rx_queues = 2}), nullptr);
    EXPECT_EQ(card.hashed, RTE_ETH_RSS_IPV4 | RTE_ETH_RSS_IPV6);
    card.rss |= RTE_ETH_RSS_NONFRAG_IPV4_UDP | RTE_ETH_RSS_NONFRAG_IPV6_UDP;
    ASSERT_NE(open({.rx_queues = 2}), nullptr);
    EXPECT_EQ(card.hashed, RTE_ETH_RSS_NONFRAG_IPV4_UDP | RTE_ETH_RSS_NONFRAG_IPV6_UDP);
}

TEST_F(cards, the_82599_fills_16_of_its_128_queues) {
    card.queues_max = 128;
    auto port = open({.rx_queues = 17});
    ASSERT_NE(port, nullptr) << "it works, though one queue stays empty";
    EXPECT_EQ(port->filled_queues(), 16);
    card.spread_table = RTE_ETH_RSS_RETA_SIZE_512;  // X550
    port = open({.rx_queues = 17});
    ASSERT_NE(port, nullptr);
    EXPECT_EQ(port->filled_queues(), 17);
}

TEST_F(cards, chains_are_asked_for_where_they_may_come) {
    ASSERT_NE(open({}), nullptr);
    EXPECT_EQ(card.offloads_sent, 0U) << "it would take a slower way";
    ASSERT_NE(open({.chains = true}), nullptr);
    EXPECT_EQ(card.offloads_sent, RTE_ETH_TX_OFFLOAD_MULTI_SEGS);
    card.tx_offloads = 0;
    ASSERT_NE(open({.chains = true}), nullptr);
    EXPECT_EQ(card.offloads_sent, 0U);
}

TEST_F(cards, a_port_may_be_called_otherwise_than_its_device) {
    card.port_name = "mlx4_0 port 1";
    EXPECT_NE(open({}), nullptr);
}

TEST_F(cards, one_that_asks_for_a_reset_is_set_up_again_as_it_was) {
    card.rx_offloads = RTE_ETH_RX_OFFLOAD_VLAN_FILTER;
    const auto port = open({.rx_queues = 2, .tx_queues = 3, .vlan = 100});
    ASSERT_NE(port, nullptr);
    card.report(RTE_ETH_EVENT_INTR_RESET);
    EXPECT_EQ(card.resets, 0U) << "the driver's thread must not reset it";
    EXPECT_EQ(port->state(), DeviceState::needs_reset);
    EXPECT_FALSE(port->link_up()) << "whatever the card says";
    const TxAssignment before = port->tx_assignment(2);

    const auto next = port->hand_over();
    EXPECT_EQ(port->ethdev(), kNoEthdev) << "nobody else may use the device now";
    const auto done = next->reset();
    ASSERT_TRUE(done.has_value()) << done.error();
    EXPECT_EQ(card.resets, 1U);
    EXPECT_TRUE(card.started);
    EXPECT_EQ(card.rx_queues, 2);
    EXPECT_EQ(card.tx_queues, 3);
    EXPECT_EQ(card.vlan, 100);
    EXPECT_TRUE(next->link_up());
    EXPECT_EQ(next->tx_assignment(2).handoff, before.handoff);
    EXPECT_EQ(next->tx_assignment(2).queue, before.queue);
}

TEST_F(cards, a_reset_that_fails_is_still_needed) {
    const auto port = open({});
    ASSERT_NE(port, nullptr);
    card.report(RTE_ETH_EVENT_INTR_RESET);
    card.reset_result = -EAGAIN;  // ixgbevf while the host's side is not up yet
    const auto next = port->hand_over();
    EXPECT_FALSE(next->reset().has_value());
    EXPECT_EQ(next->state(), DeviceState::needs_reset);
    EXPECT_FALSE(next->link_up());
    card.reset_result = 0;
    EXPECT_TRUE(next->reset().has_value());
    EXPECT_TRUE(next->link_up());
}

TEST_F(cards, a_restart_resets_only_if_the_driver_also_requests_it) {
    auto port = open({});
    ASSERT_NE(port, nullptr);
    for (const unsigned requests : {0U, 1U}) {
        set_device_state(port->ethdev(), DeviceState::needs_restart);
        if (requests > 0) {
            card.report(RTE_ETH_EVENT_INTR_RESET);
        }
        port = port->hand_over();
        EXPECT_TRUE(port->reset().has_value());
        EXPECT_EQ(card.resets, requests);
        EXPECT_TRUE(port->link_up());
    }
}

TEST_F(cards, a_driver_without_a_reset_is_stopped_and_started) {
    const auto port = open({});
    ASSERT_NE(port, nullptr);
    card.report(RTE_ETH_EVENT_INTR_RESET);
    card.reset_result = -ENOTSUP;
    const auto next = port->hand_over();
    EXPECT_TRUE(next->reset().has_value());
    EXPECT_TRUE(card.started);
    EXPECT_TRUE(next->link_up());
}

TEST_F(cards, one_that_is_gone_is_closed_and_not_reset) {
    for (const auto event : {RTE_ETH_EVENT_INTR_RMV, RTE_ETH_EVENT_RECOVERY_FAILED}) {
        card = Card{};
        const auto port = open({});
        ASSERT_NE(port, nullptr);
        EXPECT_TRUE(card.reports_removal);
        card.report(event);
        card.report(RTE_ETH_EVENT_INTR_RESET);
        EXPECT_EQ(port->state(), DeviceState::gone);
        const auto next = port->hand_over();
        EXPECT_FALSE(next->reset().has_value());
        EXPECT_EQ(card.resets, 0U);
        EXPECT_TRUE(card.closed);
        EXPECT_TRUE(card.listeners.empty());
        EXPECT_EQ(next->ethdev(), kNoEthdev);
        EXPECT_FALSE(next->link_up());
    }
}

TEST_F(cards, only_ena_needs_its_timers_run) {
    const auto ixgbe = open({});
    ASSERT_NE(ixgbe, nullptr);
    ixgbe->run_timers();
    EXPECT_EQ(card.timer_runs, 0U);
    card.driver = "net_ena";
    const auto ena = open({});
    ASSERT_NE(ena, nullptr);
    ena->run_timers();
    EXPECT_EQ(card.timer_runs, 1U);
}

TEST_F(cards, addresses_may_be_written_as_lspci_writes_them) {
    EXPECT_NE(open({.device = "AF:00.0"}), nullptr);
}

}  // namespace
}  // namespace posthaste::dataplane
