// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/selftest/plan.h"

#include <algorithm>
#include <ranges>
#include <set>
#include <utility>

#include "controlplane/config/joined.h"
#include "controlplane/config/port_addresses.h"
#include "controlplane/config/port_devices.h"

namespace posthaste::controlplane::selftest {
namespace {

// What one side of the test opens.
struct Choice {
    std::size_t owner = 0;   // the port that has the device or the bond in its section
    std::size_t member = 0;  // of its bond, from 1; 0: the whole
};

std::size_t members_of(const PortConfig& port) {
    return bond_mode_of(port) == BondMode::none ? 0 : devices_of(port).size();
}

std::string member_name(const PortConfig& port, std::size_t member) {
    return port.name + "/" + std::to_string(member);
}

// By the name that the command line has for it.
std::vector<std::pair<std::string, Choice>> all_choices(const Config& file) {
    std::vector<std::pair<std::string, Choice>> choices;
    for (std::size_t index = 0; index < file.ports.size(); ++index) {
        const PortConfig& port = file.ports[index];
        choices.emplace_back(port.name, Choice{device_port_of(file, index), 0});
        for (std::size_t member = 1; member <= members_of(port); ++member) {
            choices.emplace_back(member_name(port, member), Choice{index, member});
        }
    }
    return choices;
}

std::expected<std::vector<Choice>, std::string> choose(const Config& file,
                                                       const std::vector<std::string>& names) {
    const auto choices = all_choices(file);
    const std::string all = joined(std::views::keys(choices));
    std::vector<Choice> chosen;
    for (const std::string& name : names) {
        const auto found = std::ranges::find_if(
            choices, [&name](const auto& choice) { return choice.first == name; });
        if (found == choices.end()) {
            return std::unexpected(file.path + " has no port '" + name + "'; it has: " + all);
        }
        chosen.push_back(found->second);
    }
    for (std::size_t index = 0; names.empty() && index < file.ports.size(); ++index) {
        if (device_port_of(file, index) == index) {
            chosen.push_back({index, 0});
        }
    }
    if (chosen.size() == 1) {
        const std::size_t owner = chosen.front().owner;
        chosen.clear();
        for (std::size_t member = 1; member <= members_of(file.ports[owner]); ++member) {
            chosen.push_back({owner, member});
        }
    }
    if (chosen.size() < 2) {
        return std::unexpected(file.path + " has one device, and the selftest needs two; give it " +
                               "a file with a second port by --config");
    }
    if (chosen.size() > 2) {
        return std::unexpected("name the two ports that are connected; " + file.path +
                               " has: " + all);
    }
    for (const Choice& choice : chosen) {
        if (const PortConfig& port = file.ports[choice.owner]; port.is_socket()) {
            return std::unexpected("port " + port.name +
                                   " is a socket; the selftest tests NICs and kernel interfaces");
        }
    }
    const auto [one, other] = std::pair(chosen[0], chosen[1]);
    if (one.owner == other.owner &&
        (one.member == other.member || one.member == 0 || other.member == 0)) {
        return std::unexpected(names[0] + " and " + names[1] +
                               " are on one device; name ports on two devices, or two members");
    }
    return chosen;
}

PortConfig port_of(const Config& file, const Choice& choice) {
    PortConfig port = file.ports[choice.owner];
    port.verify_checksum = std::ranges::any_of(ports_on_device(file, file.ports[choice.owner]),
                                               &PortConfig::verify_checksum);
    if (choice.member != 0) {
        port.device = devices_of(port)[choice.member - 1];
        port.name = member_name(port, choice.member);
        port.members.clear();
        port.bond = BondMode::none;
        port.mac.reset();  // it is that of the bond, and two members need two
    }
    return port;
}

}  // namespace

std::vector<std::uint16_t> Plan::vlans() const {
    std::set<std::uint16_t> ids;
    for (const Network& network : networks) {
        ids.insert(network.vlan);
    }
    return {ids.begin(), ids.end()};
}

std::expected<Plan, std::string> make_plan(const Config& file, const Request& request) {
    const auto chosen = choose(file, request.ports);
    if (!chosen) {
        return std::unexpected(chosen.error());
    }
    Plan plan;
    plan.rate_ms = request.rate_seconds * 1'000;
    plan.wait_ms = request.wait_seconds * 1'000;
    std::set<Network> networks;
    std::uint16_t largest = 0;
    for (const Choice& choice : *chosen) {
        plan.config.ports.push_back(port_of(file, choice));
        plan.has_member = plan.has_member || choice.member != 0;
        for (const PortConfig* const port : ports_on_device(file, file.ports[choice.owner])) {
            const std::uint16_t mtu = request.mtu != 0 ? request.mtu : port->mtu;
            networks.insert({port->vlan, mtu});
            largest = std::max(largest, mtu);
            plan.uses_ipv4 = plan.uses_ipv4 || has_family(*port, routing::Family::ipv4);
            plan.uses_ipv6 = plan.uses_ipv6 || has_family(*port, routing::Family::ipv6);
            plan.uses_shared_address =
                plan.uses_shared_address || port->shared_address || port->shared_address6;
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
    for (PortConfig& port : plan.config.ports) {
        port.mtu = largest;
        port.vlan = plan.networks.back().vlan;
    }
    return plan;
}

}  // namespace posthaste::controlplane::selftest
