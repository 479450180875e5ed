// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/numa/placement.h"

#include <algorithm>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <set>
#include <utility>

#include "controlplane/config/port_cards.h"
#include "controlplane/config/queue_owners.h"
#include "controlplane/numa/cores.h"
#include "controlplane/numa/node_planner.h"

namespace posthaste::controlplane {
namespace {

std::string node_text(int node) {
    return "NUMA node " + std::to_string(node);
}

class PlacementJudge {
  public:
    PlacementJudge(const Config& config, const Topology& topology, Placement& placement)
        : config_(config), topology_(topology), placement_(placement), plan_(placement.nodes) {}

    void run(bool counts_pages) {
        judge_control_thread();
        for (const PortConfig& port : config_.ports) {
            judge_cards(port);
        }
        if (threads_keep_their_node(config_, topology_, placement_.cpus)) {
            judge_workers();
        } else {
            warn(
                "eal",
                "share_cores",
                "the threads move between the cores of several NUMA nodes; list cores of one node");
        }
        judge_table();
        if (counts_pages) {
            judge_pages();
        }
    }

  private:
    void warn(const std::string& section, const char* key, const std::string& text) {
        placement_.warnings.push_back({section, key, text});
    }

    [[nodiscard]] int node_of_worker(unsigned worker) const {
        return topology_.node_of_cpu(placement_.cpus[worker + 1]);
    }

    [[nodiscard]] std::string worker_text(unsigned worker) const {
        return "worker " + std::to_string(worker) + " is on core " +
               std::to_string(placement_.cpus[worker + 1]) + " of " +
               node_text(node_of_worker(worker));
    }

    [[nodiscard]] std::string cores_text(int node) const {
        return node_text(node) + " (" + cpu_ranges(topology_.nodes.at(node).cpus) + ")";
    }

    // The command that gives the node as many free hugepages as its share has.
    [[nodiscard]] std::string reserve_command(const NodePlan& plan, int node) const {
        const std::uint64_t missing_mb = plan.megabytes_on(node) - topology_.free_mb(node);
        const std::uint64_t pages = topology_.nodes.at(node).small_pages + (missing_mb + 1) / 2;
        return "echo " + std::to_string(pages) + " > /" + node_folder(node) +
               "/hugepages/hugepages-2048kB/nr_hugepages";
    }

    // DPDK allocates its own data on the node of the thread that starts it.
    void judge_control_thread() {
        const unsigned cpu = placement_.cpus.front();
        const int node = topology_.node_of_cpu(cpu);
        if (node != kNoNode && !topology_.is_usable(node)) {
            placement_.problems.push_back(
                {"eal",
                 "cores",
                 "the control thread is on core " + std::to_string(cpu) + " of " + node_text(node) +
                     ", which has no memory for this process; list a core of " +
                     cores_text(plan_.best_for_tables) + " first"});
        }
    }

    void judge_cards(const PortConfig& port) {
        const int of_port = node_of_port(port, topology_);
        for (const std::string& card : cards_of(port)) {
            const int node = topology_.node_of_card(card);
            const std::string where = "NIC " + card + " is on " + node_text(node);
            if (node != kNoNode && !topology_.is_usable(node)) {
                placement_.problems.push_back(
                    {"port " + port.name,
                     device_key(port),
                     where + ", which has no memory for this process or no core, so its driver " +
                         "cannot create rings; use another slot, or give the NIC another node: " +
                         "echo " + std::to_string(plan_.best_for_tables) +
                         " > /sys/bus/pci/devices/" + card + "/numa_node"});
            } else if (node != kNoNode && node != of_port) {
                warn("port " + port.name,
                     device_key(port),
                     where + ", but the buffers of the bond are on " + node_text(of_port) +
                         ", so its frames cross nodes; bond NICs of one node");
            }
        }
    }

    // Returns the workers that poll the port.
    std::set<unsigned> judge_queues(const PortConfig& port, bool lists_workers) {
        std::set<unsigned> owners;
        for (std::uint16_t queue = 0; has_devices(port) && queue < port.queues; ++queue) {
            owners.insert(owner_of(port, queue, config_.dataplane.workers));
        }
        const int node = node_of_port(port, topology_);
        const auto far = std::ranges::find_if(
            owners, [&](unsigned worker) { return node_of_worker(worker) != node; });
        if (topology_.is_usable(node) && far != owners.end()) {
            warn("port " + port.name,
                 lists_workers ? "workers" : device_key(port),
                 "NIC " + cards_of(port).front() + " is on " + node_text(node) + ", but its " +
                     worker_text(*far) + ", so its frames cross nodes; " +
                     (lists_workers ? "list workers with cores of " : "give a worker a core of ") +
                     cores_text(node));
        }
        return owners;
    }

    void judge_workers() {
        std::set<unsigned> busy;
        std::set<int> with_cards;
        const Config planned = with_planned_workers(config_, plan_);
        for (std::size_t index = 0; index < planned.ports.size(); ++index) {
            const PortConfig& port = planned.ports[index];
            busy.merge(judge_queues(port, !config_.ports[index].workers.empty()));
            with_cards.insert(node_of_port(port, topology_));
        }
        const int home = plan_.best_for_tables;
        std::set<int> named = {home};
        for (unsigned worker = 0; worker < config_.dataplane.workers; ++worker) {
            const int node = node_of_worker(worker);
            if (!busy.contains(worker) && !with_cards.contains(node) && node != home) {
                warn("eal",
                     "cores",
                     worker_text(worker) + ", which has no NIC; give it a core of " +
                         cores_text(home));
            } else if (busy.contains(worker) && named.insert(node).second && node != plan_.tables) {
                warn("eal",
                     "cores",
                     worker_text(worker) + ", but the route table is on " +
                         node_text(plan_.tables) +
                         ", so its lookups cross nodes; NICs and workers of one node are faster");
            }
        }
    }

    void judge_table() {
        const int home = plan_.best_for_tables;
        const NodePlan& best = placement_.choices.front();
        if (plan_.tables != home && best.megabytes_on(home) > topology_.free_mb(home)) {
            warn("eal",
                 "hugepages",
                 "the route table is on " + node_text(plan_.tables) + ", because the workers' " +
                     node_text(home) +
                     " has too few hugepages; reserve them with: " + reserve_command(best, home));
        }
        const std::uint32_t given_mb = config_.eal.memory_mb;
        if (given_mb != 0 && plan_.megabytes() > given_mb) {
            warn("eal",
                 "memory_mb",
                 "the router takes " + std::to_string(plan_.megabytes()) +
                     " MB, because each of its NUMA nodes needs a reserve and may need buffers; " +
                     "set that, or 0 (computed)");
        }
    }

    void judge_pages() {
        for (const auto& [node, share] : plan_.shares) {
            if (share.megabytes > topology_.free_mb(node)) {
                placement_.shortages.push_back(
                    {"eal",
                     "memory_mb",
                     "not enough hugepages on " + node_text(node) + ": " +
                         std::to_string(share.megabytes) + " MB needed (" + share.to_text() +
                         "), " + std::to_string(topology_.free_mb(node)) +
                         " MB free; reserve them with: " + reserve_command(plan_, node)});
            }
        }
    }

    const Config& config_;
    const Topology& topology_;
    Placement& placement_;
    const NodePlan& plan_;
};

nlohmann::ordered_json shares_json(const NodePlan& plan) {
    auto rows = nlohmann::ordered_json::array();
    for (const auto& [node, share] : plan.shares) {
        rows.push_back({{"node", node}, {"megabytes", share.megabytes}, {"holds", share.holds}});
    }
    return rows;
}

std::vector<std::string> texts_of(const std::vector<NodeRemark>& remarks) {
    std::vector<std::string> texts;
    for (const NodeRemark& remark : remarks) {
        texts.push_back(remark.to_text());
    }
    return texts;
}

}  // namespace

Placement place_on_nodes(const Config& config,
                         const MemoryPlan& plan,
                         const Topology& topology,
                         std::vector<unsigned> cpus,
                         bool counts_pages) {
    Placement placement{.cpus = std::move(cpus)};
    placement.choices = plan_nodes(config, plan, topology, placement.cpus);
    if (!placement.choices.empty()) {
        placement.nodes =
            counts_pages ? choose_plan(placement.choices, topology) : placement.choices.front();
        PlacementJudge(config, topology, placement).run(counts_pages);
    }
    return placement;
}

std::string placement_json(const Config& config,
                           const MemoryPlan& plan,
                           const Placement& placement) {
    auto choices = nlohmann::ordered_json::array();
    for (const NodePlan& choice : placement.choices) {
        choices.push_back(shares_json(choice));
    }
    MemoryPlan placed = plan;
    placed.nodes = placement.nodes;
    const nlohmann::ordered_json all = {
        {"cores", placement.cpus},
        {"hugepages_mb", config.eal.hugepages ? eal_megabytes(config, placed) : 0},
        {"nodes", shares_json(placement.nodes)},
        {"choices", choices},
        {"problems", texts_of(placement.problems)},
        {"warnings", texts_of(placement.warnings)}};
    return all.dump() + '\n';
}

}  // namespace posthaste::controlplane
