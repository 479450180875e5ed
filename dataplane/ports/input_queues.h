// SPDX-License-Identifier: BSD-3-Clause
// Devices whose frames come from more queues than a port may read: af_xdp and pcap. Needs no DPDK.
//
// An AF_XDP socket gets the frames of one queue of its interface. DPDK 22.11 and 24.11 open at most
// as many sockets as the interface has combined queues, or one if it has none
// (af_xdp/rte_eth_af_xdp.c: xdp_get_channels_info, init_internals).
#pragma once

#include <optional>
#include <string>

#include "dataplane/ports/vdev.h"

namespace posthaste::dataplane {

inline constexpr unsigned kPortQueuesMax = 128;  // of the key `queues`

// As in `ethtool -l`.
struct InterfaceQueues {
    unsigned combined = 0;
    unsigned receive_only = 0;

    [[nodiscard]] unsigned all() const noexcept { return combined + receive_only; }
};

// Both are 0 if there is no such interface, or if it does not tell. May wait for the kernel.
[[nodiscard]] InterfaceQueues queues_of_interface(const std::string& interface);

[[nodiscard]] bool is_af_xdp(const DeviceString& device) noexcept;

// The queues of an af_xdp port without the key `queues`.
[[nodiscard]] unsigned default_xdp_queues(const DeviceString& device, InterfaceQueues has);

// The command that leaves an interface with so many receive queues.
[[nodiscard]] std::string ethtool_command(const std::string& interface,
                                          InterfaceQueues has,
                                          unsigned queues);

// Cause and cure if a port with so many queues leaves frames unread; otherwise empty.
[[nodiscard]] std::string unread_queues_warning(const DeviceString& device, unsigned queues);

// Cause and cure if the driver would refuse so many queues; otherwise empty.
[[nodiscard]] std::string too_many_xdp_queues(const DeviceString& device, unsigned queues);

// The number of queues or pcap inputs in the device string, if it has any.
[[nodiscard]] std::optional<unsigned> stated_queues(const DeviceString& device);

}  // namespace posthaste::dataplane
