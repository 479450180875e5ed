// SPDX-License-Identifier: BSD-3-Clause
// Queue checks for devices that can have more receive queues than their port reads: af_xdp and
// pcap. Needs no DPDK.
//
// An AF_XDP socket gets the frames of one queue of its interface. DPDK 22.11 and 24.11 open at most
// as many sockets as the interface has combined queues, or one if it has none
// (af_xdp/rte_eth_af_xdp.c: xdp_get_channels_info, init_internals).
#pragma once

#include <optional>
#include <string>

#include "dataplane/ports/vdev.h"

namespace posthaste::dataplane {

// The most that `queues` may be in a port's configuration.
inline constexpr unsigned kPortQueuesMax = 128;

// An interface's queue counts, as `ethtool -l` shows them.
struct InterfaceQueues {
    unsigned combined = 0;
    unsigned receive_only = 0;

    [[nodiscard]] unsigned all() const noexcept { return combined + receive_only; }
};

// Both counts are 0 if the interface is missing or does not report them. May block in the kernel.
[[nodiscard]] InterfaceQueues queues_of_interface(const std::string& interface);

[[nodiscard]] bool is_af_xdp(const DeviceString& device) noexcept;

// The queue count of an af_xdp port whose configuration lacks the `queues` key.
[[nodiscard]] unsigned default_xdp_queues(const DeviceString& device, InterfaceQueues has);

// Returns the ethtool command that gives the interface `queues` receive queues.
[[nodiscard]] std::string ethtool_command(const std::string& interface,
                                          InterfaceQueues has,
                                          unsigned queues);

// Returns a warning with cause and fix if a port with `queues` queues would leave frames unread;
// otherwise an empty string.
[[nodiscard]] std::string unread_queues_warning(const DeviceString& device, unsigned queues);

// Returns an error with cause and fix if af_xdp would refuse `queues` queues; otherwise empty.
[[nodiscard]] std::string too_many_xdp_queues(const DeviceString& device, unsigned queues);

// The number of queues or pcap inputs in the device string, if it has any.
[[nodiscard]] std::optional<unsigned> stated_queues(const DeviceString& device);

}  // namespace posthaste::dataplane
