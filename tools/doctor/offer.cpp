// SPDX-License-Identifier: BSD-3-Clause
#include "tools/doctor/offer.h"

#include <algorithm>
#include <sstream>
#include <utility>

#include "controlplane/config/config.h"
#include "dataplane/ports/vdev.h"

namespace posthaste::tools::doctor {
namespace {

struct OfferedPort {
    std::string device;
    std::string comment;
    bool is_card = false;
};

bool is_spare(const Machine& machine, const Interface& interface) {
    // A name that needs quotes may not fit into a device string.
    if (!interface.is_ethernet || !kernel_use(interface).empty() ||
        shell_word(interface.name) != interface.name) {
        return false;
    }
    // The kernel's ifb and dummy modules make interfaces that lead nowhere.
    return !interface.name.starts_with("ifb") && !interface.name.starts_with("dummy") &&
           std::ranges::none_of(machine.cards, [&](const Card& card) {
               return !card.use.empty() && has(card.interfaces, interface.name);
           });
}

std::vector<OfferedPort> spare_ports(const Machine& machine) {
    std::vector<OfferedPort> ports;
    Words of_other_cards;  // interfaces of cards that DPDK cannot take
    for (const Card& card : machine.cards) {
        if (card.is_supported() && machine.obstacle(card).empty() &&
            dataplane::DeviceString(card.address).pci()) {
            ports.push_back(
                {card.address,
                 card.interfaces.empty()
                     ? ""
                     : "# The kernel calls it " + shell_word(card.interfaces.front()) + ".\n",
                 true});
        } else {
            of_other_cards.insert(
                of_other_cards.end(), card.interfaces.begin(), card.interfaces.end());
        }
    }
    const auto add_interfaces = [&](bool of_cards_only) {
        for (const Interface& interface : machine.interfaces) {
            if (is_spare(machine, interface) &&
                (!of_cards_only || has(of_other_cards, interface.name))) {
                ports.push_back({.device = "net_af_packet" + std::to_string(ports.size()) +
                                           ",iface=" + interface.name});
            }
        }
    };
    add_interfaces(true);
    if (ports.empty()) {
        add_interfaces(false);
    }
    return ports;
}

// The cores of the router. Workers are left out if their NUMA node has none of the cards.
std::vector<unsigned> cores_for(const Machine& machine, const Words& devices) {
    std::vector<unsigned> cores = machine.choose_cores(devices.size(), devices);
    const auto is_far = [&](unsigned core) {
        return std::ranges::all_of(devices, [&](const std::string& device) {
            const int node = machine.topology.node_of_card(device);
            return node != controlplane::kNoNode && node != machine.topology.node_of_cpu(core);
        });
    };
    if (!std::all_of(cores.begin() + 1, cores.end(), is_far)) {
        cores.erase(std::remove_if(cores.begin() + 1, cores.end(), is_far), cores.end());
    }
    return cores;
}

// Takes the worker with the fewest ports, among those on the node of the card if it has any.
std::size_t take_worker(const Machine& machine,
                        const std::string& device,
                        const std::vector<unsigned>& cores,
                        std::vector<std::size_t>& ports_of_worker) {
    const int node = machine.topology.node_of_card(device);
    const auto rank = [&](std::size_t worker) {
        const bool is_far = node != controlplane::kNoNode &&
                            node != machine.topology.node_of_cpu(cores[worker + 1]);
        return std::pair(is_far, ports_of_worker[worker]);
    };
    std::size_t best = 0;
    for (std::size_t worker = 1; worker < ports_of_worker.size(); ++worker) {
        best = rank(worker) < rank(best) ? worker : best;
    }
    ++ports_of_worker[best];
    return best;
}

}  // namespace

std::optional<std::string> offer_ini(const Machine& machine) {
    const std::vector<OfferedPort> ports = spare_ports(machine);
    if (ports.empty()) {
        return std::nullopt;
    }
    const std::size_t count = std::min(ports.size(), controlplane::kPortsMax);
    const bool has_card = ports.front().is_card;
    Words devices;
    for (std::size_t i = 0; i < count; ++i) {
        devices.push_back(ports[i].device);
    }
    const std::vector<unsigned> cores = cores_for(machine, devices);
    const bool shares_cores = !has_card || cores.size() == 1;
    const std::size_t workers = shares_cores ? 1 : cores.size() - 1;
    std::vector<std::size_t> ports_of_worker(workers);
    std::ostringstream ini;
    ini << "# Offered by posthastectl doctor. The addresses are examples: set those of your "
           "networks.\n"
           "# Set role = fabric on ports that face other routers, and delete ports you do not "
           "need.\n"
           "# Then: posthastectl doctor --config FILE\n"
        << "\n[eal]\nhugepages = " << (has_card ? "yes" : "no") << '\n';
    if (shares_cores) {
        ini << "share_cores = yes\n\n[dataplane]\nworkers = 1\nidle_sleep_us = 50\n";
    } else {
        ini << "# The control thread, then the workers.\ncores = " << ordered_core_list(cores)
            << "\n\n[dataplane]\nworkers = " << workers << '\n';
    }
    for (std::size_t i = 0; i < count; ++i) {
        // The addresses are reserved for tests (RFC 2544), so no gateway of a site has them.
        ini << "\n[port edge" << i << "]\n"
            << ports[i].comment << "device = " << ports[i].device
            << "\nrole = edge\naddresses = 198.18." << i << ".1/24\n";
        if (workers > 1) {
            ini << "workers = " << take_worker(machine, devices[i], cores, ports_of_worker) << '\n';
        }
    }
    for (std::size_t i = count; i < ports.size(); ++i) {
        ini << "\n# Left out, since a router has at most " << count << " ports: " << ports[i].device
            << '\n';
    }
    return ini.str();
}

}  // namespace posthaste::tools::doctor
