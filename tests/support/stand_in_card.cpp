// SPDX-License-Identifier: BSD-3-Clause
#include "tests/support/stand_in_card.h"

#include <poll.h>
#include <rte_dev.h>
#include <rte_mbuf.h>
#include <rte_version.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <string>

namespace posthaste::support {
namespace {

constexpr auto kCardModels = std::to_array<CardModel>({
    {.name = "bnxt",
     .driver = "net_bnxt",
     .vlan_needs_start = true,
     .vlan_keeps_mac = true,
     .groups_end_all_multicast = true},
    {.name = "bnxt_base_t", .driver = "net_bnxt", .refused_speeds = RTE_ETH_LINK_SPEED_FIXED},
    {.name = "bnxt_few_rings",
     .driver = "net_bnxt",
     .queues_max = 8,
     .refuses_queues_at = SetupStep::start},
    {.name = "ena", .driver = "net_ena", .has_filters = false, .asks_host = true},
    {.name = "i40e",
     .driver = "net_i40e",
     .refill = 32,
     .prunes_sources = RTE_VERSION < RTE_VERSION_NUM(23, 7, 0, 0),  // then the driver turns it off
     .queues_max = 64,
     .refuses_queues_at = SetupStep::queue_setup,
     .rewrites_autoneg = true,
     .vector_thresh = 32,
     .reset_frees_state = true},
    {.name = "iavf",
     .driver = "net_iavf",
     .refill = 32,
     .prunes_sources = true,
     .asks_host = true,
     .queues_max = 16,
     .ignores_speed = true},
    {.name = "iavf_untrusted",
     .driver = "net_iavf",
     .refill = 32,
     .untrusted = true,
     .asks_host = true},
    {.name = "igbvf", .driver = "net_e1000_igb_vf", .has_filters = false},
    {.name = "ice",
     .driver = "net_ice",
     .refill = 64,
     .sets_fec = true,
     .vector_thresh = 32,
     .reset_frees_state = true},
    {.name = "ice_22_11", .driver = "net_ice", .refill = 64, .ignores_speed = true},
    {.name = "ixgbe",
     .driver = "net_ixgbe",
     .frames_per_call = 32,
     .refill = 32,
     .start_clears_groups = true,
     .counts_by_queue = true,
     .refused_speeds = RTE_ETH_LINK_SPEED_25G | RTE_ETH_LINK_SPEED_100G,
     .finds_module_at_start = true},
    {.name = "ixgbevf_in_vlan", .driver = "net_ixgbe_vf", .frames_per_call = 32, .host_vlan = 100},
    {.name = "mlx5",
     .driver = "mlx5_pci",
     .vlan_drops_untagged = true,
     .refuses_equal_groups = true,
     .ignores_speed = true},
});

[[noreturn]] void end_for_unknown(const char* what, std::string_view word) {
    std::fprintf(stderr, "stand-in card: unknown %s '%s'\n", what, std::string(word).c_str());
    std::abort();
}

const CardModel* model_named(std::string_view name) {
    const auto* const found = std::ranges::find(kCardModels, name, &CardModel::name);
    if (found == kCardModels.end() && !name.empty()) {
        end_for_unknown("model", name);
    }
    return name.empty() ? nullptr : found;
}

const CardModel*& chosen_model() {
    static const char* const name = std::getenv("POSTHASTE_STAND_IN");
    static const CardModel* model = model_named(name == nullptr ? "" : name);
    return model;
}

// What pci_hot_unplug_handler() does. The function is exported only for drivers.
void request_device(std::uint16_t ethdev) {
    std::array<char, RTE_ETH_NAME_MAX_LEN> name{};
    (void)rte_eth_dev_get_name_by_port(ethdev, name.data());
    reinterpret_cast<void (*)(const char*, rte_dev_event_type)>(
        dlsym(RTLD_DEFAULT, "rte_dev_event_callback_process"))(name.data(), RTE_DEV_EVENT_REMOVE);
}

CardMac mac_at(const std::uint8_t* bytes) {
    CardMac mac;
    std::copy_n(bytes, mac.size(), mac.begin());
    return mac;
}

}  // namespace

void use_card_model(std::string_view name) {
    chosen_model() = model_named(name);
}

const CardModel* card_model() {
    return chosen_model();
}

const CardModel* card_model_of(std::string_view device) {
    static const char* const second = std::getenv("POSTHASTE_STAND_IN_SECOND");
    if (second != nullptr && device == "net_null_card1") {
        return model_named(second);
    }
    const bool is_plain = device.empty() || device.starts_with("net_bond") ||
                          (device.starts_with("net_null") && !device.starts_with("net_null_card"));
    return is_plain ? nullptr : card_model();
}

void StandInCard::obey(std::string_view order) {
    rte_eth_event_type event = RTE_ETH_EVENT_UNKNOWN;
    std::unique_lock guard(lock);
    if (order.starts_with("lose ")) {
        lost += std::stoull(std::string(order.substr(order.find(' '))));
    } else if (order.starts_with("corrupt ")) {
        crc_errors += std::stoull(std::string(order.substr(order.find(' '))));
    } else if (order == "switch-needs-rs") {
        switch_needs_rs = true;
    } else if (order == "queue-hangs") {
        queue_fault = QueueFault::until_reset;
    } else if (order == "queue-stalls") {
        queue_fault = QueueFault::until_stop;
    } else if (order == "queue-breaks") {
        queue_fault = QueueFault::permanent;
    } else if (order == "firmware-hangs") {
        link_asks_host = host_hangs = true;
    } else if (order == "pause" || order == "resume") {
        paused = order == "pause";
    } else if (order == "link-uses-baser") {
        link_uses_baser = true;
    } else if (order == "recovering") {
        recovering = true;
        event = RTE_ETH_EVENT_ERR_RECOVERING;
    } else if (order == "recovered") {
        recovering = false;
        lost = 0;
        event = RTE_ETH_EVENT_RECOVERY_SUCCESS;
    } else if (order == "reset") {
        event = RTE_ETH_EVENT_INTR_RESET;
    } else if (order == "strips-tags") {
        strips_tags = true;
    } else if (order == "pull-module" || order == "insert-module") {
        has_module = order == "insert-module";
        knows_module = has_module && !model->finds_module_at_start;
    } else if (order == "unbind") {
        request_device(ethdev);
    } else if (order == "resets-fail" || order == "resets-work") {
        resets_fail = order == "resets-fail";
    } else if (order == "host-hangs" || order == "host-answers") {
        host_hangs = order == "host-hangs";
    } else {
        end_for_unknown("order", order);
    }
    const auto told = listeners;
    guard.unlock();
    for (const auto& [wanted, listener] : told) {
        if (wanted == event) {
            listener.first(ethdev, event, listener.second, nullptr);
        }
    }
}

std::uint16_t StandInCard::receive(void* queue, rte_mbuf** frames, std::uint16_t wanted) {
    const std::lock_guard guard(lock);
    if (recovering) {
        return 0;
    }
    unsigned most = std::min(wanted, model->frames_per_call);
    unsigned& used = used_descriptors[queue];
    if (model->refill != 0) {
        used -= used > model->refill ? model->refill : 0;
        most = std::min(most, descriptors - 1U - used);
    }
    const auto asked = static_cast<std::uint16_t>(most);
    std::uint16_t count = asked == 0 ? 0 : poll(queue, frames, asked);
    // Before a callback sees the frames, and again for those that af_packet's callback has read.
    std::uint16_t seen = 0;
    const auto strip_tags = [&] {
        for (; seen < count; ++seen) {
            if (model->host_vlan != 0) {
                frames[seen]->vlan_tci = model->host_vlan;
                (void)rte_vlan_insert(&frames[seen]);
            }
            if (strips_tags || strips_on_request) {
                (void)rte_vlan_strip(frames[seen]);
            }
        }
    };
    strip_tags();
    for (const auto& [number, reader] : readers) {
        if (rte_eth_fp_ops[ethdev].rxq.data[number] == queue) {
            count = reader.first(ethdev, number, frames, count, asked, reader.second);
            strip_tags();
        }
    }
    used += count;
    std::uint16_t kept = 0;
    for (std::uint16_t i = 0; i < count; ++i) {
        if (accepts(rte_pktmbuf_mtod(frames[i], const std::uint8_t*))) {
            frames[kept++] = frames[i];
        } else {
            rte_pktmbuf_free(frames[i]);
        }
    }
    return kept;
}

bool StandInCard::accepts(const std::uint8_t* frame) const {
    const CardMac to = mac_at(frame);
    const CardMac from = mac_at(frame + RTE_ETHER_ADDR_LEN);
    if (model->prunes_sources && ((knows_own_mac && from == own) || macs.contains(from))) {
        return false;
    }
    if (!model->has_filters || promiscuous) {
        return true;
    }
    const bool is_group = (to[0] & 1) != 0;
    const bool is_tagged = frame[12] == 0x81 && frame[13] == 0;
    if (is_tagged && filters_vlans) {
        const auto vlan = vlans.find(static_cast<std::uint16_t>((frame[14] & 15) << 8 | frame[15]));
        // The filter of mlx5 consists of its entries, so an empty one passes everything.
        if (vlan == vlans.end() ? !(model->vlan_drops_untagged && vlans.empty())
                                : model->vlan_keeps_mac && to == own && vlan->second != own) {
            return false;
        }
    } else if (!is_tagged && model->vlan_drops_untagged && !vlans.empty() && !is_group) {
        return false;
    }
    if (is_group) {
        return all_multicast || groups.contains(to) || std::ranges::count(to, 0xff) == 6;
    }
    return !knows_own_mac || to == own || macs.contains(to);
}

bool StandInCard::wait_for_host(const char* request) {
    if (!host_hangs) {
        return false;
    }
    ++waiting_for_host;
    std::fprintf(stderr, "stand-in card: waiting for the host (%s)\n", request);
    constexpr unsigned kPatienceMs = 20'000;  // longer than a driver's, for busy machines
    for (unsigned waited = 0; host_hangs && waited < kPatienceMs; ++waited) {
        ::poll(nullptr, 0, 1);
    }
    --waiting_for_host;
    if (host_hangs) {
        std::fputs("stand-in card: the host timed out\n", stderr);
    }
    return true;
}

bool StandInCard::refuses_calls() {
    forbidden_calls += recovering || half_reset ? 1 : 0;
    return recovering || half_reset;
}

}  // namespace posthaste::support
