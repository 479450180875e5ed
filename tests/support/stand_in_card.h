// SPDX-License-Identifier: BSD-3-Clause
// A stand-in for network cards: it gives software devices the name, filters, counters and events of
// a real driver. The habits are taken from the drivers' sources, not from the router's table.
//
// stand_in_calls.cpp replaces functions of DPDK, in a test program or by LD_PRELOAD. The variable
// POSTHASTE_STAND_IN names the model. It applies to all devices but net_null and bonds. The PCI
// addresses 0000:af:00.0 to .7 are cards that receive what they send. Lines that are appended to
// the file POSTHASTE_STAND_IN_ORDERS go to obey() of the first card.
//
// 0000:b0:00.0 to .7 are cards with many queues and RSS, which take net_null's arguments.
// POSTHASTE_STAND_IN_SECOND names a different model for 0000:b0:00.1.
#pragma once

#include <dlfcn.h>
#include <rte_ethdev.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

// DPDK's implementation of a function that the stand-in replaces.
#define DPDK_OWN(function) reinterpret_cast<decltype(&function)>(dlsym(RTLD_NEXT, #function))

namespace posthaste::support {

enum class SetupStep : std::uint8_t { configure, queue_setup, start };
enum class QueueFault : std::uint8_t { none, until_stop, until_reset, permanent };

struct CardModel {
    std::string_view name;
    const char* driver = nullptr;
    std::uint16_t frames_per_call = UINT16_MAX;
    // A poll refills this many descriptors, once more than this many are used. 0: all, at once.
    std::uint16_t refill = 0;
    bool prunes_sources = false;
    bool start_clears_groups = false;
    bool counts_by_queue = false;  // losses are in rx_q1_errors only; otherwise also in imissed
    bool vlan_needs_start = false;
    bool vlan_keeps_mac = false;
    bool vlan_drops_untagged = false;
    bool groups_end_all_multicast = false;
    bool refuses_equal_groups = false;
    bool untrusted = false;  // no further MAC address; promiscuous modes succeed without effect
    bool has_filters = true;
    bool asks_host = false;  // for its counters
    bool sets_fec = false;   // as ice in DPDK 24.11: any mode but off, until the next start
    // It advertises more queues than this, but refuses them at `refuses_queues_at`.
    std::uint16_t queues_max = UINT16_MAX;
    SetupStep refuses_queues_at = SetupStep::configure;
    std::uint32_t refused_speeds = 0;  // start fails if link_speeds has one of these flags
    bool ignores_speed = false;
    bool rewrites_autoneg = false;  // start replaces link_speeds = 0 with a list of speeds
    // The default rx_free_thresh, and the minimum for vector receive. 0: reports no burst modes.
    std::uint16_t vector_thresh = 0;
    bool reset_frees_state = false;  // after a failed reset, any call aborts the program
    bool finds_module_at_start = false;
    // Its host has put it into this VLAN, which is the untagged network of the software device.
    // Received frames have the tag, and the host refuses all VLANs of the card's own.
    std::uint16_t host_vlan = 0;

    [[nodiscard]] bool refuses(SetupStep step, unsigned queues) const {
        return step == refuses_queues_at && queues > queues_max;
    }
};

// For devices that are opened from now on. "": none. Ends the program if the name is unknown.
void use_card_model(std::string_view name);
[[nodiscard]] const CardModel* card_model();
// Null if the device with this name is no stand-in.
[[nodiscard]] const CardModel* card_model_of(std::string_view device);

using CardMac = std::array<std::uint8_t, RTE_ETHER_ADDR_LEN>;

// One device. Hold `lock` for everything that is not atomic.
struct StandInCard {
    // "lose N": the card has lost N frames for a full queue.
    // "recovering", "recovered", "reset": the driver reports this event.
    // "resets-fail", "resets-work", "host-hangs", "host-answers": what later calls do.
    // "corrupt N": N frames had a CRC error. "switch-needs-rs": no link without Reed-Solomon FEC.
    // "link-uses-baser": the link has BASE-R FEC, whatever was set.
    // After "host-hangs", the xstats of every model hang.
    // "queue-hangs": transmit queue 0 accepts nothing until a reset.
    // "queue-stalls": the same, until a stop. "queue-breaks": the same, permanently.
    // "firmware-hangs": like "host-hangs", but link queries hang too.
    // "pause", "resume": in between, no queue accepts frames, and rx_xoff_packets rises.
    // "strips-tags": from now on, it reports VLAN tags in the mbuf instead of in the frame.
    // "pull-module", "insert-module": there is no link without a module.
    // "unbind": the kernel asks for the device, as vfio-pci does.
    // Takes the lock itself.
    void obey(std::string_view order);

    // Polls the device, and frees the frames that the filters drop.
    [[nodiscard]] std::uint16_t receive(void* queue, rte_mbuf** frames, std::uint16_t wanted);
    [[nodiscard]] bool accepts(const std::uint8_t* frame) const;
    // Counts the call if the driver forbids calls now.
    [[nodiscard]] bool refuses_calls();
    // Blocks while the host hangs, and returns whether it did. Call it without the lock.
    bool wait_for_host(const char* request);

    std::mutex lock;
    std::uint16_t ethdev = 0;
    const CardModel* model = nullptr;
    eth_rx_burst_t poll = nullptr;  // of the software device
    // By queue: the receive callback that takes the place of `poll` for af_packet, with its
    // argument.
    std::map<std::uint16_t, std::pair<rte_rx_callback_fn, void*>> readers;
    bool knows_own_mac = false;  // the router does not tell its address to some devices
    bool started = false;
    bool recovering = false;
    bool resets_fail = false;
    bool strips_tags = false;
    bool strips_on_request = false;
    bool has_module = true;
    bool knows_module = true;             // the driver has set it up
    std::atomic<bool> half_reset{false};  // a reset has failed

    CardMac own{};
    std::set<CardMac> macs;
    std::set<CardMac> groups;
    bool promiscuous = false;
    bool all_multicast = false;
    bool filters_vlans = false;
    std::map<std::uint16_t, CardMac> vlans;  // with the address that the card had then

    std::uint16_t descriptors = 0;
    std::map<void*, unsigned> used_descriptors;  // by queue
    std::uint64_t lost = 0;
    std::uint64_t crc_errors = 0;
    std::uint32_t link_speeds = 0;  // as in rte_eth_conf
    std::uint32_t fec = 0;          // as given to rte_eth_fec_set
    bool switch_needs_rs = false;
    bool link_uses_baser = false;
    std::uint16_t queues = 0;  // the larger of the configured counts
    std::uint16_t rx_free_thresh = 0;
    std::vector<std::pair<rte_eth_event_type, std::pair<rte_eth_dev_cb_fn, void*>>> listeners;

    eth_tx_burst_t transmit = nullptr;  // of the software device
    std::atomic<QueueFault> queue_fault{QueueFault::none};
    std::atomic<bool> paused{false};
    std::uint64_t pause_frames = 0;

    std::atomic<bool> host_hangs{false};
    std::atomic<bool> link_asks_host{false};
    std::atomic<unsigned> waiting_for_host{0};  // threads
    std::atomic<unsigned> forbidden_calls{0};
};

// Null if the device is no stand-in. Valid until the device is closed.
[[nodiscard]] StandInCard* stand_in(std::uint16_t ethdev);

}  // namespace posthaste::support
