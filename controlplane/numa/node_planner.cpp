// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/numa/node_planner.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "controlplane/config/port_cards.h"
#include "controlplane/config/queue_owners.h"
#include "controlplane/numa/cores.h"

namespace posthaste::controlplane {
namespace {

// Drivers allocate some memory without naming a node. DPDK takes it from the control thread's node.
constexpr std::uint64_t kUnplacedBytesOfCard = 4 * kMegabyte;

// What one port adds to the memory plan.
MemoryPlan plan_of_port(const Config& config, const PortConfig& port) {
    Config alone;
    alone.dataplane = config.dataplane;
    alone.ports = {port};
    return plan_memory(alone);
}

class NodePlanner {
  public:
    NodePlanner(const Config& config,
                const MemoryPlan& plan,
                const Topology& topology,
                const std::vector<unsigned>& cpus)
        : config_(config), plan_(plan), topology_(topology), cpus_(cpus) {}

    std::vector<NodePlan> run() {
        const std::vector<int> ranked = give_queues_to_workers();
        if (ranked.empty()) {
            return {};
        }
        home_ = ranked.front();
        add_rings();
        add_frame_pools();
        add(home_, plan_.control_pool, "control buffers");
        common_.control_pool = home_;
        std::vector<NodePlan> plans;
        for (const int node : ranked) {
            plans.push_back(with_tables_on(node));
        }
        return plans;
    }

  private:
    [[nodiscard]] int usable_or_home(int node) const {
        return topology_.is_usable(node) ? node : home_;
    }

    void add(int node, std::uint64_t bytes, const std::string& what) {
        bytes_[node] += bytes;
        std::vector<std::string>& holds = common_.shares[node].holds;
        if (std::ranges::count(holds, what) == 0) {
            holds.push_back(what);
        }
    }

    // Returns the usable nodes, first those with most workers that have a queue.
    std::vector<int> give_queues_to_workers() {
        std::map<int, std::set<unsigned>> busy;
        for (const PortConfig& port : config_.ports) {
            common_.ports[port.name].workers = workers_of_port(config_, port, topology_, cpus_);
        }
        const Config planned = with_planned_workers(config_, common_);
        for (const PortConfig& port : planned.ports) {
            for (std::uint16_t queue = 0; has_devices(port) && queue < port.queues; ++queue) {
                const unsigned worker = owner_of(port, queue, config_.dataplane.workers);
                busy[topology_.node_of_cpu(cpus_[worker + 1])].insert(worker);
            }
        }
        std::vector<int> ranked;
        for (const auto& [id, node] : topology_.nodes) {
            if (topology_.is_usable(id)) {
                ranked.push_back(id);
            }
        }
        const int control = topology_.node_of_cpu(cpus_.front());
        std::ranges::stable_sort(ranked, [&](int a, int b) {
            return busy[a].size() != busy[b].size() ? busy[a].size() > busy[b].size()
                                                    : a == control && b != control;
        });
        return ranked;
    }

    // A driver makes its rings on the node of its card. Software devices, cards without a node and
    // DPDK itself use the control thread's node.
    void add_rings() {
        const int control = usable_or_home(topology_.node_of_cpu(cpus_.front()));
        add(control, 0, "the control thread");
        for (const PortConfig& port : config_.ports) {
            const std::vector<std::string> cards = cards_of(port);
            const std::uint64_t rings = plan_of_port(config_, port).rings;
            if (cards.empty() && has_devices(port)) {
                add(control, rings, "port " + port.name);
            }
            for (const std::string& card : cards) {
                const int own = topology_.node_of_card(card);
                const int node = topology_.is_usable(own) ? own : control;
                add(node, rings / cards.size(), "port " + port.name);
                bytes_[control] += node == control ? 0 : kUnplacedBytesOfCard;
            }
        }
    }

    // A frame may leave by any port. So a pool must be able to fill every place, except the receive
    // rings that other pools fill.
    void add_frame_pools() {
        std::map<int, std::uint64_t> receiving;
        for (const PortConfig& port : config_.ports) {
            if (has_devices(port)) {
                const int node = usable_or_home(node_of_port(port, topology_));
                const MemoryPlan alone = plan_of_port(config_, port);
                receiving[node] += alone.rx_rings + alone.second_rings;
                common_.ports[port.name].pool = node;
                add(node, 0, "port " + port.name);
            }
        }
        for (const auto& [node, own] : receiving) {
            const std::uint64_t of_others = plan_.rx_rings + plan_.second_rings - own;
            NodeShare& share = common_.shares[node];
            share.frame_mbufs = static_cast<std::uint32_t>(
                plan_.frame_mbufs - (config_.dataplane.mbufs == 0 ? of_others : 0));
            share.frame_pool = frame_pool_bytes(config_, plan_.mtu, share.frame_mbufs);
            bytes_[node] += share.frame_pool;
        }
    }

    [[nodiscard]] NodePlan with_tables_on(int tables) const {
        NodePlan plan = common_;
        plan.tables = tables;
        plan.best_for_tables = home_;
        std::vector<std::string>& holds = plan.shares[tables].holds;
        holds.insert(holds.begin(), "the route table");
        std::map<int, std::uint64_t> bytes = bytes_;
        bytes[tables] += plan_.fib + plan_.rekey + plan_.route_caches;
        for (auto& [node, share] : plan.shares) {
            share.megabytes = hugepage_megabytes(bytes[node] + reserve_beside(bytes[node]));
        }
        add_surplus(plan);
        return plan;
    }

    // What [eal] memory_mb has beyond the plan goes where pages are free, or else to the tables.
    void add_surplus(NodePlan& plan) const {
        std::uint64_t surplus =
            config_.eal.memory_mb - std::min(config_.eal.memory_mb, plan.megabytes());
        const auto pour = [&](int node) {
            const std::uint64_t planned = plan.megabytes_on(node);
            const std::uint64_t free = topology_.free_mb(node);
            if (const std::uint64_t part = std::min(surplus, free - std::min(free, planned))) {
                plan.shares[node].megabytes += static_cast<std::uint32_t>(part);
                surplus -= part;
            }
        };
        pour(plan.tables);
        for (const auto& [id, node] : topology_.nodes) {
            pour(id);
        }
        plan.shares[plan.tables].megabytes += static_cast<std::uint32_t>(surplus);
    }

    const Config& config_;
    const MemoryPlan& plan_;
    const Topology& topology_;
    const std::vector<unsigned>& cpus_;
    int home_ = kNoNode;                  // has most of the workers that receive
    NodePlan common_;                     // without tables and sizes
    std::map<int, std::uint64_t> bytes_;  // without tables and reserve
};

}  // namespace

std::vector<NodePlan> plan_nodes(const Config& config,
                                 const MemoryPlan& plan,
                                 const Topology& topology,
                                 const std::vector<unsigned>& cpus) {
    if (!config.eal.hugepages || !topology.has_several_nodes()) {
        return {};
    }
    return NodePlanner(config, plan, topology, cpus).run();
}

NodePlan choose_plan(const std::vector<NodePlan>& plans, const Topology& topology) {
    for (const NodePlan& plan : plans) {
        if (std::ranges::all_of(plan.shares, [&](const auto& share) {
                return share.second.megabytes <= topology.free_mb(share.first);
            })) {
            return plan;
        }
    }
    return plans.empty() ? NodePlan{} : plans.front();
}

Config with_planned_workers(Config config, const NodePlan& plan) {
    for (PortConfig& port : config.ports) {
        port.queues = plan.queues_of(port);
        if (const auto placed = plan.ports.find(port.name); placed != plan.ports.end()) {
            port.workers = placed->second.workers;
        }
    }
    spread_queues(config);
    return config;
}

}  // namespace posthaste::controlplane
