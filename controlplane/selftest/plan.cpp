// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/selftest/plan.h"

#include <algorithm>
#include <set>

#include "controlplane/config/port_addresses.h"
#include "dataplane/ports/vdev.h"

namespace posthaste::controlplane::selftest {
namespace {

bool share_device(const PortConfig& one, const PortConfig& other) {
    return dataplane::DeviceString(one.device).name() ==
           dataplane::DeviceString(other.device).name();
}

// The first port on a device has the settings of the device.
const PortConfig& first_on_device(const Config& file, const PortConfig& port) {
    return *std::ranges::find_if(
        file.ports, [&port](const PortConfig& other) { return share_device(port, other); });
}

tl::expected<std::vector<PortConfig>, std::string> choose_ports(
    const Config& file, const std::vector<std::string>& names) {
    std::vector<PortConfig> devices;
    std::string all;
    for (const PortConfig& port : file.ports) {
        all += (all.empty() ? "" : ", ") + port.name;
        if (&first_on_device(file, port) == &port) {
            devices.push_back(port);
        }
    }
    if (devices.size() < 2) {
        return tl::unexpected(file.path + " has one device, and the selftest needs two; give it " +
                              "a file with a second port by --config");
    }
    if (names.empty()) {
        if (devices.size() > 2) {
            return tl::unexpected("name the two ports that are connected; " + file.path +
                                  " has: " + all);
        }
        return devices;
    }
    std::vector<PortConfig> chosen;
    for (const std::string& name : names) {
        const std::uint16_t index = port_index(file, name);
        if (index == kNoPort) {
            return tl::unexpected(file.path + " has no port '" + name + "'; it has: " + all);
        }
        chosen.push_back(first_on_device(file, file.ports[index]));
        chosen.back().name = name;
    }
    if (share_device(chosen[0], chosen[1])) {
        return tl::unexpected(names[0] + " and " + names[1] +
                              " are on one device; name ports on two devices");
    }
    return chosen;
}

}  // namespace

std::vector<std::uint16_t> Plan::vlans() const {
    std::set<std::uint16_t> ids;
    for (const Network& network : networks) {
        ids.insert(network.vlan);
    }
    return {ids.begin(), ids.end()};
}

tl::expected<Plan, std::string> make_plan(const Config& file, const Request& request) {
    const auto chosen = choose_ports(file, request.ports);
    if (!chosen) {
        return tl::unexpected(chosen.error());
    }
    Plan plan;
    plan.rate_ms = request.rate_seconds * 1'000;
    plan.wait_ms = request.wait_seconds * 1'000;
    std::set<Network> networks;
    std::uint16_t largest = 0;
    for (const PortConfig& port : file.ports) {
        if (share_device(port, chosen->front()) || share_device(port, chosen->back())) {
            const std::uint16_t mtu = request.mtu != 0 ? request.mtu : port.mtu;
            networks.insert({port.vlan, mtu});
            largest = std::max(largest, mtu);
            plan.uses_ipv4 = plan.uses_ipv4 || has_family(port, routing::Family::ipv4);
            plan.uses_ipv6 = plan.uses_ipv6 || has_family(port, routing::Family::ipv6);
            plan.uses_shared_address =
                plan.uses_shared_address || port.shared_address || port.shared_address6;
        }
    }
    if (!request.vlans.empty()) {
        networks.clear();
        for (const std::uint16_t vlan : request.vlans) {
            networks.insert({vlan, largest});
        }
    }
    plan.networks.assign(networks.begin(), networks.end());

    plan.config.path = file.path;
    plan.config.system = file.system;
    plan.config.eal = file.eal;
    plan.config.dataplane = file.dataplane;
    plan.config.admin = file.admin;
    plan.config.admin.monitor_socket.clear();
    // These decide how much memory DPDK takes, which must be what the service has reserved.
    plan.config.agents = file.agents;
    plan.config.lookup = file.lookup;
    plan.config.capabilities = file.capabilities;
    plan.config.neighbours = file.neighbours;
    plan.config.ports = *chosen;
    for (PortConfig& port : plan.config.ports) {
        port.mtu = largest;
        port.vlan = plan.networks.back().vlan;
    }
    return plan;
}

}  // namespace posthaste::controlplane::selftest
