// SPDX-License-Identifier: BSD-3-Clause
// The functions of DPDK that a stand-in card replaces. For other devices they call DPDK's own.
#include <rte_alarm.h>
#include <rte_dev.h>
#include <rte_eal.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <iterator>
#include <memory>
#include <string>

#include "tests/support/stand_in_card.h"

namespace {

using posthaste::support::CardMac;
using posthaste::support::QueueFault;
using posthaste::support::SetupStep;
using posthaste::support::stand_in;
using posthaste::support::StandInCard;

constexpr int kMailboxNack = 0x4000'0000;  // the result of ixgbe_set_vfta_vf()
constexpr std::string_view kLoopAddress = "0000:af:00.";
constexpr std::string_view kLoopDevice = "net_ring_card";
constexpr std::string_view kNullAddress = "0000:b0:00.";
constexpr std::string_view kNullDevice = "net_null_card";

std::mutex cards_lock;
// Workers read it without the lock, since a device is closed only when none uses it.
std::array<std::shared_ptr<StandInCard>, RTE_MAX_ETHPORTS> cards_by_ethdev;

// The device behind one of the made-up PCI addresses; other names stay.
std::string device_for(std::string_view name) {
    if (name.starts_with(kNullAddress)) {
        return std::string(kNullDevice).append(name.substr(kNullAddress.size()));
    }
    return name.starts_with(kLoopAddress) && posthaste::support::card_model() != nullptr
               ? std::string(kLoopDevice).append(name.substr(kLoopAddress.size()))
               : std::string(name);
}

std::string name_of_ethdev(std::uint16_t ethdev) {
    std::array<char, RTE_ETH_NAME_MAX_LEN> name{};
    return rte_eth_dev_get_name_by_port(ethdev, name.data()) == 0 ? name.data() : "";
}

CardMac card_mac(const rte_ether_addr& address) {
    return std::to_array(address.addr_bytes);
}

// A driver's receive function gets no port number, so each port has its own.
template <std::size_t... Ethdev>
constexpr auto receive_functions(std::index_sequence<Ethdev...> /*all*/) {
    return std::array<eth_rx_burst_t, sizeof...(Ethdev)>{
        [](void* queue, rte_mbuf** frames, std::uint16_t wanted) {
            return cards_by_ethdev[Ethdev]->receive(queue, frames, wanted);
        }...};
}

template <std::size_t... Ethdev>
constexpr auto transmit_functions(std::index_sequence<Ethdev...> /*all*/) {
    return std::array<eth_tx_burst_t, sizeof...(Ethdev)>{
        [](void* queue, rte_mbuf** frames, std::uint16_t count) {
            const StandInCard& card = *cards_by_ethdev[Ethdev];
            const bool hangs =
                card.queue_fault != QueueFault::none && queue == rte_eth_fp_ops[Ethdev].txq.data[0];
            return hangs || card.paused ? std::uint16_t{0} : card.transmit(queue, frames, count);
        }...};
}

// Runs on EAL's interrupt thread, as the events of real drivers do.
void follow_orders(void* path) {
    static unsigned obeyed = 0;
    std::shared_ptr<StandInCard> first;
    {
        const std::lock_guard guard(cards_lock);
        const auto found = std::ranges::find_if(cards_by_ethdev, [](auto& card) { return !!card; });
        first = found == cards_by_ethdev.end() ? nullptr : *found;
    }
    std::ifstream file(static_cast<const char*>(path));
    unsigned number = 0;
    for (std::string line; first && std::getline(file, line) && !file.eof();) {
        if (++number > obeyed) {
            obeyed = number;
            first->obey(line);
        }
    }
    constexpr std::uint64_t kPeriodUs = 20'000;
    rte_eal_alarm_set(kPeriodUs, follow_orders, path);
}

// Changes a filter of a stand-in, or calls `own` for another device.
template <typename Own, typename Change>
int change_filter(std::uint16_t ethdev, Own own, Change change) {
    StandInCard* const card = stand_in(ethdev);
    if (card == nullptr) {
        return own();
    }
    const std::lock_guard guard(card->lock);
    if (card->refuses_calls()) {
        return -EBUSY;
    }
    return card->model->has_filters ? change(*card) : -ENOTSUP;
}

// ethdev keeps these modes too, and a bond asks it for them.
int set_mode(std::uint16_t ethdev, int (*own)(std::uint16_t), bool StandInCard::*mode, bool on) {
    const int rc = own(ethdev);
    return change_filter(
        ethdev,
        [rc] { return rc; },
        [=](StandInCard& card) {
            card.*mode = on && !card.model->untrusted;
            return 0;
        });
}

void abort_if_freed(const std::shared_ptr<StandInCard>& nic) {
    if (nic != nullptr && nic->model->reset_frees_state && nic->half_reset) {
        std::fputs("mock NIC: use after free\n", stderr);
        std::abort();
    }
}

// A vhost device always has 128 receive queues, which is not how the router configures a NIC.
bool refuses_queues(std::uint16_t ethdev, SetupStep step, unsigned count) {
    const StandInCard* const card = stand_in(ethdev);
    return card != nullptr && card->model->refuses(step, count) &&
           !name_of_ethdev(ethdev).starts_with("net_vhost");
}

constexpr std::array<rte_eth_xstat_name, 4> kCardXstats = {
    {{"rx_q0_errors"}, {"rx_q1_errors"}, {"rx_crc_errors"}, {"rx_xoff_packets"}}};

}  // namespace

StandInCard* posthaste::support::stand_in(std::uint16_t ethdev) {
    if (rte_eth_dev_is_valid_port(ethdev) == 0) {
        return nullptr;
    }
    const std::lock_guard guard(cards_lock);
    std::shared_ptr<StandInCard>& card = cards_by_ethdev[ethdev];
    const std::string name = card == nullptr ? name_of_ethdev(ethdev) : "";
    if (const CardModel* const model = card_model_of(name)) {
        card = std::make_shared<StandInCard>();
        card->ethdev = ethdev;
        card->model = model;
        card->knows_own_mac = name.starts_with(kLoopDevice) || name.starts_with("net_af_packet");
        rte_ether_addr address{};
        DPDK_OWN(rte_eth_macaddr_get)(ethdev, &address);
        card->own =
            name.starts_with(kLoopDevice) ? CardMac{2, 0, 0, 0xaf, 0, 1} : card_mac(address);
        static char* orders = std::getenv("POSTHASTE_STAND_IN_ORDERS");
        if (orders != nullptr) {
            rte_eal_alarm_set(1, follow_orders, std::exchange(orders, nullptr));
        }
    }
    abort_if_freed(card);
    return card.get();
}

extern "C" {

int rte_eal_hotplug_add(const char* bus, const char* name, const char* arguments) {
    const std::string device = device_for(name);
    return DPDK_OWN(rte_eal_hotplug_add)(device == name ? bus : "vdev", device.c_str(), arguments);
}

int rte_eth_dev_get_port_by_name(const char* name, std::uint16_t* ethdev) {
    return DPDK_OWN(rte_eth_dev_get_port_by_name)(device_for(name).c_str(), ethdev);
}

// It closes every device that is still open.
int rte_eal_cleanup() {
    std::ranges::for_each(cards_by_ethdev, abort_if_freed);
    return DPDK_OWN(rte_eal_cleanup)();
}

int rte_eth_dev_close(std::uint16_t ethdev) {
    abort_if_freed(cards_by_ethdev.at(ethdev));
    const std::string name = name_of_ethdev(ethdev);
    const int rc = DPDK_OWN(rte_eth_dev_close)(ethdev);
    if (name.starts_with(kLoopDevice) || name.starts_with(kNullDevice)) {
        rte_eal_hotplug_remove("vdev", name.c_str());
    }
    const std::lock_guard guard(cards_lock);
    cards_by_ethdev.at(ethdev).reset();
    return rc;
}

int rte_eth_dev_info_get(std::uint16_t ethdev, rte_eth_dev_info* info) {
    const int rc = DPDK_OWN(rte_eth_dev_info_get)(ethdev, info);
    if (const StandInCard* const card = rc == 0 ? stand_in(ethdev) : nullptr) {
        info->driver_name = card->model->driver;
        info->default_rxconf.rx_free_thresh = card->model->vector_thresh;
        info->speed_capa = RTE_ETH_LINK_SPEED_25G | RTE_ETH_LINK_SPEED_100G;
        info->rx_offload_capa |= card->model->has_filters ? RTE_ETH_RX_OFFLOAD_VLAN_FILTER : 0;
        info->rx_offload_capa |= card->model->host_vlan != 0 ? RTE_ETH_RX_OFFLOAD_VLAN_STRIP : 0;
    }
    return rc;
}

int rte_eth_dev_configure(std::uint16_t ethdev,
                          std::uint16_t rx_queues,
                          std::uint16_t tx_queues,
                          const rte_eth_conf* conf) {
    if (refuses_queues(ethdev, SetupStep::configure, std::max(rx_queues, tx_queues))) {
        return -EPERM;
    }
    rte_eth_conf plain = *conf;
    if (StandInCard* const card = stand_in(ethdev)) {
        const std::lock_guard guard(card->lock);
        card->filters_vlans = (conf->rxmode.offloads & RTE_ETH_RX_OFFLOAD_VLAN_FILTER) != 0;
        card->strips_on_request = (conf->rxmode.offloads & RTE_ETH_RX_OFFLOAD_VLAN_STRIP) != 0;
        card->queues = std::max(rx_queues, tx_queues);
        card->link_speeds = conf->link_speeds;
        plain.rxmode.offloads &= ~(RTE_ETH_RX_OFFLOAD_VLAN_FILTER | RTE_ETH_RX_OFFLOAD_VLAN_STRIP);
    }
    return DPDK_OWN(rte_eth_dev_configure)(ethdev, rx_queues, tx_queues, &plain);
}

int rte_eth_dev_conf_get(std::uint16_t ethdev, rte_eth_conf* conf) {
    const int rc = DPDK_OWN(rte_eth_dev_conf_get)(ethdev, conf);
    if (StandInCard* const card = rc == 0 ? stand_in(ethdev) : nullptr) {
        const std::lock_guard guard(card->lock);
        conf->rxmode.offloads |= card->filters_vlans ? RTE_ETH_RX_OFFLOAD_VLAN_FILTER : 0;
        if (card->model->rewrites_autoneg && conf->link_speeds == RTE_ETH_LINK_SPEED_AUTONEG) {
            conf->link_speeds = RTE_ETH_LINK_SPEED_10G | RTE_ETH_LINK_SPEED_25G;
        }
    }
    return rc;
}

int rte_eth_rx_queue_setup(std::uint16_t ethdev,
                           std::uint16_t queue,
                           std::uint16_t descriptors,
                           unsigned socket,
                           const rte_eth_rxconf* conf,
                           rte_mempool* pool) {
    if (refuses_queues(ethdev, SetupStep::queue_setup, queue + 1U)) {
        return -EINVAL;
    }
    if (StandInCard* const card = stand_in(ethdev)) {
        const std::lock_guard guard(card->lock);
        card->descriptors = descriptors;
        card->rx_free_thresh = conf != nullptr ? conf->rx_free_thresh : card->model->vector_thresh;
    }
    return DPDK_OWN(rte_eth_rx_queue_setup)(ethdev, queue, descriptors, socket, conf, pool);
}

int rte_eth_tx_queue_setup(std::uint16_t ethdev,
                           std::uint16_t queue,
                           std::uint16_t descriptors,
                           unsigned socket,
                           const rte_eth_txconf* conf) {
    return refuses_queues(ethdev, SetupStep::queue_setup, queue + 1U)
               ? -EINVAL
               : DPDK_OWN(rte_eth_tx_queue_setup)(ethdev, queue, descriptors, socket, conf);
}

// The card calls it, so that its frames pass the card's filters. DPDK gets one that does nothing.
const rte_eth_rxtx_callback* rte_eth_add_rx_callback(std::uint16_t ethdev,
                                                     std::uint16_t queue,
                                                     rte_rx_callback_fn callback,
                                                     void* argument) {
    if (StandInCard* const card = stand_in(ethdev)) {
        const std::lock_guard guard(card->lock);
        card->readers[queue] = {callback, argument};
        callback = [](std::uint16_t,
                      std::uint16_t,
                      rte_mbuf**,
                      std::uint16_t count,
                      std::uint16_t,
                      void*) { return count; };
    }
    return DPDK_OWN(rte_eth_add_rx_callback)(ethdev, queue, callback, argument);
}

int rte_eth_dev_start(std::uint16_t ethdev) {
    static constexpr auto kTransmit =
        transmit_functions(std::make_index_sequence<RTE_MAX_ETHPORTS>());
    static constexpr auto kReceive =
        receive_functions(std::make_index_sequence<RTE_MAX_ETHPORTS>());
    if (StandInCard* const stopped = stand_in(ethdev)) {
        const std::lock_guard guard(stopped->lock);
        if ((stopped->link_speeds & stopped->model->refused_speeds) != 0 ||
            stopped->model->refuses(SetupStep::start, stopped->queues)) {
            return -EINVAL;
        }
    }
    const int rc = DPDK_OWN(rte_eth_dev_start)(ethdev);
    StandInCard* const card = rc == 0 ? stand_in(ethdev) : nullptr;
    if (card != nullptr && rte_eth_fp_ops[ethdev].rx_pkt_burst != kReceive[ethdev]) {
        const std::lock_guard guard(card->lock);
        card->poll = std::exchange(rte_eth_fp_ops[ethdev].rx_pkt_burst, kReceive[ethdev]);
        card->transmit = std::exchange(rte_eth_fp_ops[ethdev].tx_pkt_burst, kTransmit[ethdev]);
        card->started = true;
        card->knows_module = card->has_module;
        card->fec = 0;
        card->used_descriptors.clear();
        if (card->model->start_clears_groups) {
            card->groups.clear();
        }
    }
    return rc;
}

int rte_eth_dev_stop(std::uint16_t ethdev) {
    if (StandInCard* const card = stand_in(ethdev)) {
        const std::lock_guard guard(card->lock);
        card->started = false;
        if (card->queue_fault == QueueFault::until_stop) {
            card->queue_fault = QueueFault::none;
        }
        if (card->model->vlan_needs_start) {
            card->vlans.clear();
        }
    }
    return DPDK_OWN(rte_eth_dev_stop)(ethdev);
}

// The card forgets its filters and counters.
int rte_eth_dev_reset(std::uint16_t ethdev) {
    StandInCard* const card = stand_in(ethdev);
    if (card == nullptr) {
        return DPDK_OWN(rte_eth_dev_reset)(ethdev);
    }
    rte_eth_dev_stop(ethdev);
    rte_eth_stats_reset(ethdev);
    const std::lock_guard guard(card->lock);
    card->forbidden_calls += card->waiting_for_host + (card->recovering ? 1 : 0);
    card->macs.clear();
    card->groups.clear();
    card->vlans.clear();
    card->lost = 0;
    card->crc_errors = 0;
    if (card->queue_fault == QueueFault::until_reset) {
        card->queue_fault = QueueFault::none;
    }
    card->link_speeds = 0;
    card->half_reset = card->resets_fail;
    return card->half_reset ? -EAGAIN : 0;
}

int rte_eth_dev_callback_register(std::uint16_t ethdev,
                                  rte_eth_event_type event,
                                  rte_eth_dev_cb_fn listener,
                                  void* argument) {
    if (StandInCard* const card = stand_in(ethdev)) {
        const std::lock_guard guard(card->lock);
        card->listeners.push_back({event, {listener, argument}});
    }
    return DPDK_OWN(rte_eth_dev_callback_register)(ethdev, event, listener, argument);
}

int rte_eth_macaddr_get(std::uint16_t ethdev, rte_ether_addr* address) {
    StandInCard* const card = stand_in(ethdev);
    if (card == nullptr) {
        return DPDK_OWN(rte_eth_macaddr_get)(ethdev, address);
    }
    const std::lock_guard guard(card->lock);
    std::ranges::copy(card->own, std::begin(address->addr_bytes));
    return 0;
}

int rte_eth_dev_default_mac_addr_set(std::uint16_t ethdev, rte_ether_addr* address) {
    const int rc = DPDK_OWN(rte_eth_dev_default_mac_addr_set)(ethdev, address);
    return change_filter(
        ethdev,
        [rc] { return rc; },
        [=](StandInCard& card) {
            card.own = card_mac(*address);
            return 0;
        });
}

int rte_eth_dev_mac_addr_add(std::uint16_t ethdev, rte_ether_addr* address, std::uint32_t pool) {
    return change_filter(
        ethdev,
        [=] { return DPDK_OWN(rte_eth_dev_mac_addr_add)(ethdev, address, pool); },
        [=](StandInCard& card) {
            if (card.model->untrusted) {
                return -EIO;
            }
            card.macs.insert(card_mac(*address));
            return 0;
        });
}

int rte_eth_dev_mac_addr_remove(std::uint16_t ethdev, rte_ether_addr* address) {
    return change_filter(
        ethdev,
        [=] { return DPDK_OWN(rte_eth_dev_mac_addr_remove)(ethdev, address); },
        [=](StandInCard& card) {
            card.macs.erase(card_mac(*address));
            return 0;
        });
}

int rte_eth_dev_set_mc_addr_list(std::uint16_t ethdev, rte_ether_addr* list, std::uint32_t count) {
    return change_filter(
        ethdev,
        [=] { return DPDK_OWN(rte_eth_dev_set_mc_addr_list)(ethdev, list, count); },
        [=](StandInCard& card) {
            card.all_multicast = card.all_multicast && !card.model->groups_end_all_multicast;
            card.groups.clear();
            for (std::uint32_t i = 0; i < count; ++i) {
                if (!card.groups.insert(card_mac(list[i])).second &&
                    card.model->refuses_equal_groups) {
                    return -EADDRINUSE;
                }
            }
            return 0;
        });
}

int rte_eth_dev_vlan_filter(std::uint16_t ethdev, std::uint16_t vlan, int on) {
    return change_filter(
        ethdev,
        [=] { return DPDK_OWN(rte_eth_dev_vlan_filter)(ethdev, vlan, on); },
        [=](StandInCard& card) {
            if (!card.filters_vlans) {
                return -ENOSYS;
            }
            if (card.model->host_vlan != 0) {
                return kMailboxNack;
            }
            if (card.model->vlan_needs_start && !card.started) {
                return -EINVAL;
            }
            if (on == 0) {
                card.vlans.erase(vlan);
                return 0;
            }
            const bool is_new = card.vlans.emplace(vlan, card.own).second;
            return is_new || !card.model->vlan_needs_start ? 0 : -EEXIST;
        });
}

int rte_eth_promiscuous_enable(std::uint16_t ethdev) {
    return set_mode(ethdev, DPDK_OWN(rte_eth_promiscuous_enable), &StandInCard::promiscuous, true);
}

int rte_eth_promiscuous_disable(std::uint16_t ethdev) {
    return set_mode(
        ethdev, DPDK_OWN(rte_eth_promiscuous_disable), &StandInCard::promiscuous, false);
}

int rte_eth_allmulticast_enable(std::uint16_t ethdev) {
    return set_mode(
        ethdev, DPDK_OWN(rte_eth_allmulticast_enable), &StandInCard::all_multicast, true);
}

int rte_eth_xstats_get_names(std::uint16_t ethdev, rte_eth_xstat_name* names, unsigned size) {
    if (stand_in(ethdev) == nullptr) {
        return DPDK_OWN(rte_eth_xstats_get_names)(ethdev, names, size);
    }
    if (size >= kCardXstats.size()) {
        std::ranges::copy(kCardXstats, names);
    }
    return static_cast<int>(kCardXstats.size());
}

int rte_eth_xstats_get(std::uint16_t ethdev, rte_eth_xstat* xstats, unsigned size) {
    StandInCard* const card = stand_in(ethdev);
    if (card == nullptr) {
        return DPDK_OWN(rte_eth_xstats_get)(ethdev, xstats, size);
    }
    if (card->wait_for_host("xstats")) {
        return -EIO;
    }
    const std::lock_guard guard(card->lock);
    if (card->refuses_calls()) {
        return -EBUSY;
    }
    if (size >= kCardXstats.size()) {
        xstats[0] = {0, 0};
        xstats[1] = {1, card->lost};
        xstats[2] = {2, card->crc_errors};
        card->pause_frames += card->paused ? 1 : 0;
        xstats[3] = {3, card->pause_frames};
    }
    return static_cast<int>(kCardXstats.size());
}

int rte_eth_stats_get(std::uint16_t ethdev, rte_eth_stats* stats) {
    StandInCard* const card = stand_in(ethdev);
    if (card == nullptr) {
        return DPDK_OWN(rte_eth_stats_get)(ethdev, stats);
    }
    if (card->model->asks_host && card->wait_for_host("stats")) {
        return -EIO;
    }
    const std::lock_guard guard(card->lock);
    if (card->refuses_calls()) {
        return -EBUSY;
    }
    const int rc = DPDK_OWN(rte_eth_stats_get)(ethdev, stats);
    stats->imissed += card->model->counts_by_queue ? 0 : card->lost;
    return rc;
}

}  // extern "C"
