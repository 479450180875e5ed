// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/selftest/device.h"

#include <rte_ethdev.h>

#include <utility>

#include "controlplane/config/port_addresses.h"
#include "controlplane/config/queue_owners.h"
#include "controlplane/ports/multicast.h"
#include "controlplane/ports/port_options.h"

namespace posthaste::controlplane::selftest {
namespace {

// The virtual MAC addresses of the file are left out. Another router may serve them on this
// network.
dataplane::PortOptions test_options(const Plan& plan,
                                    Side side,
                                    rte_mempool* pool,
                                    std::optional<routing::Mac> second_mac) {
    dataplane::PortOptions options = port_options(plan.config, plan.config.ports[side], pool);
    options.other_vlans = plan.vlans();
    options.virtual_macs.clear();
    if (second_mac) {
        options.virtual_macs.push_back(*second_mac);
    }
    options.groups = discovery_groups({{test_address(routing::Family::ipv6, side), 64}});
    options.groups.push_back(kVrrpGroupMac);
    return options;
}

}  // namespace

tl::expected<Device, std::string> Device::open(const Plan& plan,
                                               Side side,
                                               rte_mempool* pool,
                                               std::optional<routing::Mac> second_mac) {
    const PortConfig& config = plan.config.ports[side];
    auto opened = dataplane::Port::open(test_options(plan, side, pool, second_mac));
    if (!opened) {
        return tl::unexpected(opened.error());
    }
    if (!(*opened)->started()) {
        return tl::unexpected("port " + config.name + ": its peer is absent; start that first");
    }
    Device device;
    device.port_ = std::move(*opened);
    device.pool_ = pool;
    const dataplane::Port& port = *device.port_;
    device.end_ = {.name = config.name,
                   .mac = port.mac(),
                   .rx_queues = port.rx_queues(),
                   .filled_queues = port.filled_queues(),
                   .tx_queues = port.tx_queues(),
                   .checks_checksums = port.offers_rx_checksum(),
                   .second_mac = second_mac};
    device.workers_.resize(plan.config.dataplane.workers);
    for (std::uint16_t queue = 0; queue < port.rx_queues(); ++queue) {
        device.workers_[owner_of(config, queue, device.workers())].rx.push_back(queue);
    }
    for (unsigned worker = 0; worker < device.workers(); ++worker) {
        if (const dataplane::TxAssignment tx = port.tx_assignment(worker); tx.owner) {
            device.workers_[worker].tx = tx.queue;
        }
    }
    return device;
}

void Device::keep_alive(unsigned /*worker*/) const noexcept {}

Link Device::link() const {
    Link link{.up = port_->link_up(), .megabits = 0, .idle_members = {}};
    // Software devices make a speed up.
    rte_eth_dev_info info{};
    if (rte_eth_link told{}; link.up && rte_eth_dev_info_get(ethdev(), &info) == 0 &&
                             dataplane::DeviceString(rte_dev_name(info.device)).pci() &&
                             rte_eth_link_get_nowait(ethdev(), &told) == 0 &&
                             told.link_speed != RTE_ETH_SPEED_NUM_UNKNOWN) {
        link.megabits = told.link_speed;
    }
    return link;
}

std::uint64_t Device::missed() {
    return port_->stats().rx_missed;
}

std::uint32_t Device::ring_frames() const {
    return port_->rx_ring_frames();
}

void Device::run_timers() {
    port_->run_timers();
}

}  // namespace posthaste::controlplane::selftest
