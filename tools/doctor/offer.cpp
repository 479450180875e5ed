// SPDX-License-Identifier: BSD-3-Clause
#include "tools/doctor/offer.h"

#include <algorithm>
#include <sstream>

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

}  // namespace

std::optional<std::string> offer_ini(const Machine& machine) {
    const std::vector<OfferedPort> ports = spare_ports(machine);
    if (ports.empty()) {
        return std::nullopt;
    }
    const std::size_t count = std::min(ports.size(), controlplane::kPortsMax);
    const bool has_card = ports.front().is_card;
    const std::vector<unsigned> cores = machine.choose_cores(count);
    const bool shares_cores = !has_card || cores.size() == 1;
    const std::size_t workers = shares_cores ? 1 : cores.size() - 1;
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
        ini << "# The control thread, then the workers.\ncores = "
            << core_list({cores.begin(), cores.end()}) << "\n\n[dataplane]\nworkers = " << workers
            << '\n';
    }
    for (std::size_t i = 0; i < count; ++i) {
        // The addresses are reserved for tests (RFC 2544), so no gateway of a site has them.
        ini << "\n[port edge" << i << "]\n"
            << ports[i].comment << "device = " << ports[i].device
            << "\nrole = edge\naddresses = 198.18." << i << ".1/24\n";
        if (workers > 1) {
            ini << "workers = " << i % workers << '\n';
        }
    }
    for (std::size_t i = count; i < ports.size(); ++i) {
        ini << "\n# Left out, since a router has at most " << count << " ports: " << ports[i].device
            << '\n';
    }
    return ini.str();
}

}  // namespace posthaste::tools::doctor
