// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/workers/port_views.h"

#include <algorithm>

#include "controlplane/config/port_addresses.h"
#include "controlplane/config/port_devices.h"
#include "controlplane/workers/source_numbers.h"

namespace posthaste::controlplane {

namespace {

dataplane::PortView view_of(const Config& all, std::size_t index, const PortStatus& status) {
    const PortConfig& config = all.ports[index];
    dataplane::PortView view;
    view.role = config.role;
    view.source_check = config.source_check;
    view.wants_keys = config.wants_keys();
    view.ethdev = status.ethdev;
    view.error_rate = error_share(config);
    view.speaks_lacp = is_lacp(config);
    view.mtu = status.mtu;
    view.up = status.up;
    routing::PortRules& rules = view.rules;
    rules.mac = status.mac;
    rules.vlan = config.vlan;
    rules.udp_port = udp_port_of(all, config);
    rules.on_socket = config.is_socket();
    rules.edge = config.role == dataplane::Role::edge;
    rules.verify_checksum = config.verify_checksum;
    rules.partial_checksums = status.partial_checksums;
    rules.shared_ip = config.shared_address.value_or(routing::IpAddress{});
    rules.shared_ip6 = config.shared_address6.value_or(routing::IpAddress{});
    rules.has_kernel_interface = !config.kernel_interface.empty();
    rules.sources = number_sources(config);
    for (const routing::Prefix& prefix : config.addresses) {
        const routing::IpAddress& ip = prefix.address;
        if (ip.family == routing::Family::ipv4 && rules.ipv4_count < routing::kPortAddressesMax) {
            rules.ipv4[rules.ipv4_count++] = ip;
        } else if (ip.family == routing::Family::ipv6 &&
                   rules.ipv6_count < routing::kPortAddressesMax) {
            rules.ipv6[rules.ipv6_count++] = ip;
        }
    }
    return view;
}

}  // namespace

std::uint32_t error_share(const PortConfig& port) {
    return std::max<std::uint32_t>(port.error_rate / 2, port.error_rate > 0 ? 1 : 0);
}

PortStatus status_of(const dataplane::Port& port) {
    return {.ethdev = port.ethdev(),
            .mac = port.mac(),
            .mtu = port.mtu(),
            .partial_checksums = port.partial_checksums()};
}

dataplane::ForwardingState configured_state(const Config& config,
                                            std::span<const PortStatus> ports) {
    dataplane::ForwardingState forwarding;
    write_configured(forwarding, config, ports);
    return forwarding;
}

void write_configured(dataplane::ForwardingState& forwarding,
                      const Config& config,
                      std::span<const PortStatus> ports) {
    forwarding.registrations_per_second = config.agents.registrations_per_second;
    forwarding.local_first = config.capabilities.local_first;
    forwarding.fan_out_max = config.capabilities.fan_out_max;
    forwarding.ports.reserve(ports.size());
    for (std::size_t i = 0; i < ports.size(); ++i) {
        forwarding.ports.push_back(view_of(config, i, ports[i]));
    }
}

}  // namespace posthaste::controlplane
