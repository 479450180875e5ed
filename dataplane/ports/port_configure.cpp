// SPDX-License-Identifier: BSD-3-Clause
// Port: configures queues, RSS, offloads and MTU as far as the device supports them.
#include <net/if.h>
#include <rte_errno.h>
#include <rte_ethdev.h>
#include <rte_ether.h>
#include <rte_ring.h>

#include <algorithm>
#include <array>
#include <bit>
#include <utility>

#include "dataplane/ports/device_setup.h"
#include "dataplane/ports/input_queues.h"
#include "dataplane/ports/pool.h"
#include "dataplane/ports/port.h"
#include "dataplane/ports/port_text.h"

namespace posthaste::dataplane {

namespace {

// The largest IP packet that the device takes. Drivers set either of the two limits, or neither.
std::uint32_t mtu_limit(const rte_eth_dev_info& info) {
    std::uint32_t limit = info.max_mtu;
    if (info.max_mtu == UINT16_MAX && info.max_rx_pktlen > RTE_ETHER_HDR_LEN + RTE_ETHER_CRC_LEN) {
        limit = std::min<std::uint32_t>(limit,
                                        info.max_rx_pktlen - RTE_ETHER_HDR_LEN - RTE_ETHER_CRC_LEN);
    }
    return limit;
}

// The RSS hash fields: addresses and UDP ports. The client libraries send from one UDP port, so all
// frames of one agent go to one queue. Some devices hash addresses only (vmxnet3 before version 4).
std::uint64_t flows_of(const rte_eth_dev_info& info) {
    const std::uint64_t offered = info.flow_type_rss_offloads;
    const auto best_of = [offered](std::uint64_t ports, std::uint64_t addresses) {
        return (offered & ports) != 0 ? ports : offered & addresses;
    };
    return best_of(RTE_ETH_RSS_NONFRAG_IPV4_UDP, RTE_ETH_RSS_IPV4) |
           best_of(RTE_ETH_RSS_NONFRAG_IPV6_UDP, RTE_ETH_RSS_IPV6);
}

// The number of queues that RSS can use.
std::uint16_t spread_limit(const rte_eth_dev_info& info, const Habits& habits) {
    const bool narrow =
        habits.small_table_queues != 0 && info.reta_size <= RTE_ETH_RSS_RETA_SIZE_128;
    return narrow ? habits.small_table_queues : info.max_rx_queues;
}

std::expected<void, std::string> set_device_mtu(std::uint16_t ethdev,
                                                DeviceString device,
                                                const rte_eth_dev_info& info,
                                                std::uint16_t mtu) {
    // tap refuses to send frames above ethdev's MTU. If that cannot be set here, start() forces it.
    const DriverTraits& traits = traits_of(device.name());
    const bool is_tap = traits.prefix == "net_tap";
    if (traits.understates_mtu && (!is_tap || mtu > mtu_limit(info))) {
        // ethdev would refuse an MTU that the driver supports.
        std::array<char, IF_NAMESIZE> interface {};
        if (is_tap && if_indextoname(info.if_index, interface.data()) != nullptr) {
            device.complete("iface", interface.data());
        }
        return set_interface_mtu(device, mtu);
    }
    // Software devices that cannot set an MTU carry any frame that fits the mbuf.
    if (const int rc = rte_eth_dev_set_mtu(ethdev, mtu); rc != 0 && rc != -ENOTSUP) {
        return std::unexpected("mtu = " + std::to_string(mtu) +
                               " is refused by the device: " + why(rc));
    }
    return {};
}

// The most receive queues, up to `wanted`, that the device accepts and fills.
std::uint16_t fitting_queues(std::uint16_t wanted,
                             const rte_eth_dev_info& info,
                             const DriverTraits& traits,
                             const Habits& habits) {
    if (info.max_rx_queues == 0 || (!traits.spreads && flows_of(info) == 0)) {
        return 1;
    }
    const std::uint16_t most = std::min({wanted, info.max_rx_queues, spread_limit(info, habits)});
    return habits.power_of_two_queues ? std::bit_floor(most) : most;
}

DeviceSetup requested_setup(const rte_eth_conf& conf,
                            const Port& port,
                            const PortOptions& options,
                            const Habits& habits) {
    // Some drivers need a power of two without saying so (ena, ixgbe).
    const auto ring_size = [&habits](std::uint16_t wanted) {
        constexpr std::uint16_t kMost = 32'768;
        return std::bit_ceil(std::clamp<std::uint16_t>(wanted, habits.descriptors_min, kMost));
    };
    return {.conf = conf,
            .rx_queues = port.device_rx_queues(),
            .tx_queues = port.tx_queues(),
            .rx_descriptors = ring_size(options.rx_descriptors),
            .tx_descriptors = ring_size(options.tx_descriptors),
            .pool = options.pool};
}

// A driver's error does not identify the refused setting. So each queue count is tried with a fixed
// and then a negotiated speed, before the count drops to the next lower power of two.
std::optional<DeviceLimits> next_limits(const DeviceSetup& refused,
                                        const PortOptions& options,
                                        const DriverTraits& traits) {
    if ((refused.conf.link_speeds & RTE_ETH_LINK_SPEED_FIXED) != 0) {
        return DeviceLimits{refused.rx_queues, refused.tx_queues, false};
    }
    const unsigned most =
        options.fit_rx_queues ? std::max(refused.rx_queues, refused.tx_queues) : refused.tx_queues;
    // Paired queues are created from the device's arguments.
    if (most == 1 || traits.paired_queues) {
        return std::nullopt;
    }
    const auto fewer = static_cast<std::uint16_t>(std::bit_floor(most - 1));
    return DeviceLimits{fewer, fewer, true};
}

}  // namespace

std::expected<void, std::string> Port::configure() {
    rte_eth_dev_info info{};
    if (const int rc = rte_eth_dev_info_get(ethdev_, &info); rc != 0) {
        return std::unexpected(named("cannot read the device information: " + why(rc)));
    }
    // The workers keep their queues when the device is reset.
    if (options_.fit_rx_queues && handoff_.empty()) {
        const std::uint16_t wanted = std::min(rx_queues_, options_.limits.rx_queues);
        rx_queues_ = options_.rx_queues = fitting_queues(wanted, info, *traits_, *habits_);
    }
    if (rx_queues_ > info.max_rx_queues) {
        return std::unexpected(named("queues = " + std::to_string(rx_queues_) +
                                     " is more than the device has; allowed: 1 to " +
                                     std::to_string(info.max_rx_queues)));
    }
    if (const auto made = stated_queues(device_);
        traits_->polls_all && made && device_rx_queues() < *made) {
        return std::unexpected(named(
            "the device distributes frames over " + count_of(*made, "queue") +
            ", and frames in unpolled queues are lost; set queues = " + std::to_string(*made)));
    }
    if (info.max_tx_queues == 0) {
        return std::unexpected(named("the device cannot send: it has no transmit queue"));
    }
    tx_queues_ = std::min({traits_->paired_queues ? rx_queues_ : workers_,
                           info.max_tx_queues,
                           options_.limits.tx_queues});

    rte_eth_conf conf{};
    const auto speeds = link_speeds_for(options_.link_speed, options_.limits.fixed_speed);
    if (!speeds) {
        return std::unexpected(named(speeds.error()));
    }
    conf.link_speeds = *speeds;
    // Use receive checksum offload where the device has it. Otherwise `parse` computes checksums.
    constexpr std::uint64_t kChecksums =
        RTE_ETH_RX_OFFLOAD_IPV4_CKSUM | RTE_ETH_RX_OFFLOAD_UDP_CKSUM;
    rx_checksum_ = options_.rx_checksum && (info.rx_offload_capa & kChecksums) == kChecksums;
    conf.rxmode.offloads = rx_checksum_ ? kChecksums : 0;
    conf.rxmode.offloads |= filters().wants_vlan_filter(info) ? RTE_ETH_RX_OFFLOAD_VLAN_FILTER : 0;
    conf.rxmode.offloads |= filters().wants_stripping(info) ? RTE_ETH_RX_OFFLOAD_VLAN_STRIP : 0;
    // Without this interrupt, mlx5 and bnxt do not report that their device was removed.
    conf.intr_conf.rmv = (*info.dev_flags & RTE_ETH_DEV_INTR_RMV) != 0 ? 1 : 0;
    // Without this offload, some drivers send only the first segment of a chain (ixgbe, i40e).
    conf.txmode.offloads =
        options_.chains ? info.tx_offload_capa & RTE_ETH_TX_OFFLOAD_MULTI_SEGS : 0;
    if (auto spreads = set_spreading(info, conf); !spreads) {
        return spreads;
    }
    const std::uint32_t limit = traits_->understates_mtu ? kMtuMax : mtu_limit(info);
    if (options_.mtu > limit) {
        return std::unexpected(named("mtu = " + std::to_string(options_.mtu) +
                                     " is more than the device supports; allowed: " +
                                     std::to_string(kMtuMin) + " to " + std::to_string(limit)));
    }
    if (device_.pci()) {
        conf.rxmode.mtu = options_.mtu;
    }
    return set_up(info, conf).transform_error([this](const std::string& text) {
        return named(text);
    });
}

std::expected<void, std::string> Port::set_up(const rte_eth_dev_info& info,
                                              const rte_eth_conf& conf) {
    setup_ = std::make_shared<DeviceSetup>(requested_setup(conf, *this, options_, *habits_));
    auto done = set_up_device(
        ethdev_, *setup_, [&] { return set_device_mtu(ethdev_, device_, info, options_.mtu); });
    rx_descriptors_ = setup_->rx_descriptors;
    tx_descriptors_ = setup_->tx_descriptors;
    if (done && has_spare_queues_ && !vhost_->attach()) {
        return std::unexpected("cannot add a receive callback: " + why(rte_errno));
    }
    return done;
}

bool Port::lower_limits(const std::string& error) {
    // Once the handoff rings exist, the workers rely on the queue counts.
    if (setup_ == nullptr || !handoff_.empty() || peer_loss_ != PeerLoss::no_peer || is_socket()) {
        return false;
    }
    refusal_ = refusal_.empty() ? error : refusal_;
    const auto next = next_limits(*std::exchange(setup_, nullptr), options_, *traits_);
    options_.limits = next.value_or(options_.limits);
    return next.has_value();
}

std::expected<void, std::string> Port::restrict_to(const DeviceLimits& limits) {
    stop();
    std::ranges::for_each(std::exchange(handoff_, {}), rte_ring_free);
    options_.limits = limits;
    const auto started = configure().and_then([this] { return start(); });
    return started ? create_handoff() : started;
}

// Configures RSS. Without RSS, several queues are still correct if the device distributes flows
// itself.
std::expected<void, std::string> Port::set_spreading(const rte_eth_dev_info& info,
                                                     rte_eth_conf& conf) {
    rss_ = false;
    filled_queues_ = rx_queues_;
    if (rx_queues_ == 1 || traits_->spreads) {
        return {};
    }
    const std::uint64_t flows = flows_of(info);
    if (flows == 0) {
        return std::unexpected(named("the device cannot distribute UDP frames (RSS) over " +
                                     count_of(rx_queues_, "queue") + "; allowed: queues = 1"));
    }
    filled_queues_ = std::min(rx_queues_, spread_limit(info, *habits_));
    rss_ = true;
    conf.rxmode.mq_mode = RTE_ETH_MQ_RX_RSS;
    conf.rx_adv_conf.rss_conf.rss_hf = flows;
    return {};
}

}  // namespace posthaste::dataplane
