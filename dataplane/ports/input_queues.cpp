// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/ports/input_queues.h"

#include <linux/ethtool.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <sstream>

namespace posthaste::dataplane {

namespace {

// Counts the input files and interfaces in a pcap device string. The driver makes one receive queue
// for each.
unsigned pcap_inputs(const DeviceString& device) {
    unsigned inputs = 0;
    std::istringstream items(device.arguments());
    for (std::string item; std::getline(items, item, ',');) {
        inputs += item.starts_with("rx_pcap=") || item.starts_with("rx_iface") ? 1 : 0;
    }
    return inputs;
}

}  // namespace

InterfaceQueues queues_of_interface(const std::string& interface) {
    const int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return {};
    }
    ethtool_channels channels{};
    channels.cmd = ETHTOOL_GCHANNELS;
    ifreq request{};
    interface.copy(request.ifr_name, sizeof(request.ifr_name) - 1);
    request.ifr_data = reinterpret_cast<char*>(&channels);
    const bool told = ioctl(fd, SIOCETHTOOL, &request) == 0;
    ::close(fd);
    return told ? InterfaceQueues{channels.combined_count, channels.rx_count} : InterfaceQueues{};
}

bool is_af_xdp(const DeviceString& device) noexcept {
    return device.name().starts_with("net_af_xdp");
}

unsigned default_xdp_queues(const DeviceString& device, InterfaceQueues has) {
    // Use one queue if the device string has any of these arguments: the operator then selects the
    // queues, or supplies an XDP socket map of fixed size.
    for (const char* key :
         {"start_queue", "queue_count", "xdp_prog", "use_cni", "use_pinned_map"}) {
        if (device.value(key)) {
            return 1;
        }
    }
    return std::clamp(has.combined, 1U, kPortQueuesMax);
}

std::string ethtool_command(const std::string& interface, InterfaceQueues has, unsigned queues) {
    const std::string command = "ethtool -L " + interface;
    if (has.combined == 0) {
        return command + " rx " + std::to_string(queues);
    }
    return command + " combined " + std::to_string(queues) + (has.receive_only > 0 ? " rx 0" : "");
}

std::string unread_queues_warning(const DeviceString& device, unsigned queues) {
    const std::string loss = " receive queues, but the port reads " + std::to_string(queues) +
                             ", so it misses the frames of the others; ";
    if (device.name().starts_with("net_pcap") && pcap_inputs(device) > queues) {
        const std::string inputs = std::to_string(pcap_inputs(device));
        return "the inputs of the device are " + inputs + loss + "set queues = " + inputs;
    }
    // No warning with start_queue: the operator's flow rules then steer frames to the port's
    // queues.
    if (!is_af_xdp(device) || device.value("start_queue")) {
        return {};
    }
    const std::string interface = device.value("iface").value_or("");
    const InterfaceQueues has = queues_of_interface(interface);
    if (has.all() <= queues) {
        return {};
    }
    const std::string all = std::to_string(has.all());
    std::string text = interface + " has " + all + loss;
    if (has.receive_only > 0) {
        text += "DPDK reads several only if they are combined queues, so ";
    } else if (has.all() <= kPortQueuesMax && !device.value("queue_count")) {
        text += "set queues = " + all + ", or ";
    }
    return text + "run: " + ethtool_command(interface, has, queues);
}

std::string too_many_xdp_queues(const DeviceString& device, unsigned queues) {
    if (!is_af_xdp(device) || queues == 1) {
        return {};
    }
    const std::string interface = device.value("iface").value_or("");
    const unsigned combined = queues_of_interface(interface).combined;
    if (queues <= combined || if_nametoindex(interface.c_str()) == 0) {
        return {};
    }
    return "queues = " + std::to_string(queues) + " is more than the combined queues of " +
           interface + " (ethtool -l); allowed: 1 to " + std::to_string(std::max(combined, 1U));
}

std::optional<unsigned> stated_queues(const DeviceString& device) {
    for (const char* key : {"qpairs", "queues", "queue_count"}) {
        if (const auto text = device.value(key)) {
            unsigned count = 0;
            std::from_chars(text->data(), text->data() + text->size(), count);
            return count;
        }
    }
    const unsigned inputs = pcap_inputs(device);
    return inputs > 0 ? std::optional(inputs) : std::nullopt;
}

}  // namespace posthaste::dataplane
