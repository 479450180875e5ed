// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/numa/cores.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <string>

#include "controlplane/config/port_cards.h"

namespace posthaste::controlplane {
namespace {

// The CPUs of one node, while they are handed out.
struct CpuSupply {
    std::vector<unsigned> cpus;
    bool is_usable = false;
    std::size_t queues = 0;  // of its cards
    std::size_t workers = 0;

    [[nodiscard]] bool has_spare_cpu() const { return workers < cpus.size(); }
};

std::vector<CpuSupply> supplies_of(const Config& config,
                                   const Topology& topology,
                                   const std::vector<unsigned>& available) {
    std::map<int, CpuSupply> by_node;
    for (const unsigned cpu : available) {
        const int node = topology.node_of_cpu(cpu);
        by_node[node].cpus.push_back(cpu);
        by_node[node].is_usable = topology.is_usable(node);
    }
    for (const PortConfig& port : config.ports) {
        if (const int node = node_of_port(port, topology); node != kNoNode) {
            by_node[node].queues += port.queues;
        }
    }
    std::vector<CpuSupply> supplies;
    for (const auto& [node, supply] : by_node) {
        supplies.push_back(supply);
    }
    std::ranges::stable_sort(supplies, [](const CpuSupply& a, const CpuSupply& b) {
        return a.is_usable != b.is_usable ? a.is_usable : a.queues > b.queues;
    });
    return supplies;
}

// The next worker goes to the node with the fewest workers for each queue.
void add_worker(std::vector<CpuSupply>& supplies) {
    CpuSupply* best = nullptr;
    for (CpuSupply& supply : supplies) {
        if (supply.queues > 0 && supply.has_spare_cpu() &&
            (best == nullptr || supply.workers * best->queues < best->workers * supply.queues)) {
            best = &supply;
        }
    }
    if (best != nullptr) {
        ++best->workers;
    }
}

}  // namespace

int node_of_port(const PortConfig& port, const Topology& topology) {
    for (const std::string& card : cards_of(port)) {
        if (const int node = topology.node_of_card(card); node != kNoNode) {
            return node;
        }
    }
    return kNoNode;
}

std::vector<unsigned> near_cpus_first(const Config& config,
                                      const Topology& topology,
                                      const std::vector<unsigned>& available) {
    if (!topology.has_several_nodes() || available.empty()) {
        return available;
    }
    std::vector<CpuSupply> supplies = supplies_of(config, topology, available);
    for (unsigned worker = 0; worker < config.dataplane.workers; ++worker) {
        add_worker(supplies);
    }
    // The control thread needs a node with memory. It takes the lowest CPU there, because the
    // kernel does most of its own work on CPU 0.
    const auto spare = std::ranges::find_if(supplies, [](const CpuSupply& supply) {
        return supply.is_usable && supply.has_spare_cpu();
    });
    std::vector<unsigned>& of_control = (spare != supplies.end() ? *spare : supplies.front()).cpus;
    std::vector<unsigned> order = {of_control.front()};
    of_control.erase(of_control.begin());
    std::vector<unsigned> others;
    for (const CpuSupply& supply : supplies) {
        for (std::size_t i = 0; i < supply.cpus.size(); ++i) {
            (i < supply.workers ? order : others).push_back(supply.cpus[i]);
        }
    }
    order.insert(order.end(), others.begin(), others.end());
    return order;
}

bool threads_keep_their_node(const Config& config,
                             const Topology& topology,
                             const std::vector<unsigned>& cpus) {
    return !config.eal.share_cores || std::ranges::all_of(cpus, [&](unsigned cpu) {
        return topology.node_of_cpu(cpu) == topology.node_of_cpu(cpus.front());
    });
}

std::vector<unsigned> workers_of_port(const Config& config,
                                      const PortConfig& port,
                                      const Topology& topology,
                                      const std::vector<unsigned>& cpus) {
    const int node = node_of_port(port, topology);
    if (!port.workers.empty() || node == kNoNode ||
        !threads_keep_their_node(config, topology, cpus)) {
        return port.workers;
    }
    const auto has_nic = [&](int at) {
        return std::ranges::any_of(config.ports, [&](const PortConfig& other) {
            return node_of_port(other, topology) == at;
        });
    };
    std::vector<unsigned> workers;
    for (unsigned worker = 0; worker + 1 < cpus.size(); ++worker) {
        const int own = topology.node_of_cpu(cpus[worker + 1]);
        if (own == node || (port.auto_queues && !has_nic(own))) {
            workers.push_back(worker);
        }
    }
    return workers;
}

}  // namespace posthaste::controlplane
