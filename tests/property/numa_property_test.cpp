// SPDX-License-Identifier: BSD-3-Clause
// Random servers and files. The reference takes each allocation of a start from the heap that DPDK
// would use, which has the node's share and cannot borrow from another node.
#include <gtest/gtest.h>
#include <rapidcheck.h>
#include <rapidcheck/gtest.h>

#include <algorithm>
#include <map>
#include <numeric>
#include <string>
#include <vector>

#include "controlplane/config/queue_owners.h"
#include "controlplane/numa/cores.h"
#include "controlplane/numa/node_planner.h"
#include "controlplane/numa/placement.h"
#include "controlplane/process/eal.h"
#include "dataplane/ports/pool.h"

namespace posthaste::controlplane {
namespace {

unsigned from_to(unsigned first, unsigned last) {
    return *rc::gen::resize(rc::kNominalSize, rc::gen::inRange(first, last + 1));
}

bool one_in(unsigned count) {
    return from_to(1, count) == 1;
}

struct Server {
    Topology topology;
    std::vector<unsigned> available;
    Config config;
    std::vector<unsigned> cpus;
    MemoryPlan plan;

    [[nodiscard]] Placement place() const { return place_on_nodes(config, plan, topology, cpus); }
};

void add_any_nodes(Server& server) {
    const unsigned nodes = from_to(2, 8);
    server.available.resize(nodes * from_to(1, 4));
    std::iota(server.available.begin(), server.available.end(), 0U);
    for (const unsigned cpu : server.available) {
        server.topology.nodes[static_cast<int>(cpu % nodes)].cpus.push_back(cpu);
    }
    for (auto& [id, node] : server.topology.nodes) {
        node.has_memory = id == 1 || !one_in(12);
        node.free_mb = one_in(4) ? 2 * from_to(0, 200) : 1'024 * from_to(1, 8);
    }
}

void add_any_ports(Server& server) {
    server.config.ports.resize(from_to(1, 5));
    unsigned number = 0;
    for (PortConfig& port : server.config.ports) {
        port.name = std::to_string(number++);
        port.device = one_in(6) ? "net_null" + port.name : "0000:0" + port.name + ":00.0";
        port.queues = static_cast<std::uint16_t>(from_to(1, 4));
        port.mtu = one_in(5) ? 9'000 : 1'500;
        if (!one_in(8)) {
            const auto last = static_cast<unsigned>(server.topology.nodes.size()) - 1;
            server.topology.devices[port.device] = static_cast<int>(from_to(0, last));
        }
    }
    std::erase_if(server.topology.devices,
                  [](const auto& device) { return device.first.starts_with("net_"); });
}

Server any_server() {
    Server server;
    add_any_nodes(server);
    add_any_ports(server);
    Config& config = server.config;
    config.dataplane.workers = from_to(1, static_cast<unsigned>(server.available.size()) - 1);
    config.dataplane.rx_descriptors = static_cast<std::uint16_t>(1U << from_to(7, 12));
    config.dataplane.tx_descriptors = static_cast<std::uint16_t>(1U << from_to(7, 11));
    config.agents.agents_max = 1U << from_to(8, 22);
    config.lookup.cache_kb = one_in(3) ? 1U << from_to(4, 16) : 0;
    config.lookup.table = config.lookup.cache_kb == 0U;
    config.eal.memory_mb = one_in(4) ? plan_memory(config).total_mb() + from_to(0, 2'000) : 0;
    std::vector<unsigned> order = near_cpus_first(config, server.topology, server.available);
    RC_ASSERT(std::ranges::is_permutation(order, server.available));
    for (std::size_t i = 0, swaps = one_in(2) ? order.size() : 0; i < swaps; ++i) {
        std::swap(order[i], order[from_to(0, static_cast<unsigned>(order.size()) - 1)]);
    }
    server.cpus = place_threads(config, order).value();
    server.plan = plan_memory(config);
    return server;
}

// The bytes that each heap has left after a start and a change of the hash key.
std::map<int, std::int64_t> left_after_start(const Server& server, const NodePlan& nodes) {
    constexpr std::uint64_t kQueueBytes = 256 * 1024;
    std::map<int, std::int64_t> left;
    for (const auto& [node, share] : nodes.shares) {
        const std::uint64_t pool = share.frame_mbufs * dataplane::mbuf_bytes(server.plan.mtu, true);
        left[node] = static_cast<std::int64_t>(share.megabytes * kMegabyte - pool);
    }
    const auto take = [&left](int node, std::uint64_t bytes) {
        left[node] -= static_cast<std::int64_t>(bytes);
    };
    const unsigned workers = server.config.dataplane.workers;
    const int control = server.topology.node_of_cpu(server.cpus[0]);
    take(control, kMegabyte);  // EAL's own data
    take(nodes.control_pool, server.plan.control_pool);
    take(nodes.tables, server.plan.route_caches + server.plan.fib + server.plan.rekey);
    for (const PortConfig& port : server.config.ports) {
        const int node = server.topology.node_of_card(port.device);
        take(node == kNoNode ? control : node, (port.queues + workers) * kQueueBytes);
    }
    return left;
}

RC_GTEST_PROP(numa, what_is_not_refused_fits_each_heap_and_the_free_pages, ()) {
    const Server server = any_server();
    const Placement placed = server.place();
    RC_PRE(placed.problems.empty() && placed.shortages.empty());
    for (const auto& [node, bytes] : left_after_start(server, placed.nodes)) {
        RC_ASSERT(bytes > 0);
        RC_ASSERT(server.topology.is_usable(node));
        RC_ASSERT(placed.nodes.megabytes_on(node) <= server.topology.nodes.at(node).free_mb);
    }
    RC_ASSERT(placed.nodes.megabytes() >= server.config.eal.memory_mb);
}

RC_GTEST_PROP(numa, the_pages_of_any_choice_end_the_shortage, ()) {
    Server server = any_server();
    const std::vector<NodePlan> choices = server.place().choices;
    const NodePlan& reserved = choices.at(from_to(0, static_cast<unsigned>(choices.size()) - 1));
    for (auto& [id, node] : server.topology.nodes) {
        node.free_mb = std::max<std::uint64_t>(node.free_mb, reserved.megabytes_on(id));
    }
    RC_ASSERT(server.place().shortages.empty());
}

RC_GTEST_PROP(numa, a_card_has_its_buffers_on_its_node_and_workers_there_or_a_warning, ()) {
    const Server server = any_server();
    const Placement placed = server.place();
    const Config config = with_planned_workers(server.config, placed.nodes);
    std::map<int, std::uint64_t> receiving;
    for (const PortConfig& port : config.ports) {
        const int pool = placed.nodes.ports.at(port.name).pool;
        receiving[pool] += std::uint64_t{port.queues} * config.dataplane.rx_descriptors;
        const int node = server.topology.node_of_card(port.device);
        if (!server.topology.is_usable(node)) {
            continue;
        }
        RC_ASSERT(pool == node);
        const auto is_near = [&](unsigned cpu) { return server.topology.node_of_cpu(cpu) == node; };
        const bool has_near = std::any_of(server.cpus.begin() + 1, server.cpus.end(), is_near);
        for (std::uint16_t queue = 0; queue < port.queues; ++queue) {
            const unsigned owner = owner_of(port, queue, config.dataplane.workers);
            RC_ASSERT(is_near(server.cpus[owner + 1]) == has_near);
        }
        const auto named =
            std::ranges::count(placed.warnings, "port " + port.name, &NodeRemark::section);
        RC_ASSERT(named == (has_near ? 0 : 1));
    }
    const MemoryPlan& plan = server.plan;
    for (const auto& [node, own] : receiving) {
        const std::uint64_t shared = plan.mbufs_needed - plan.rx_rings - plan.second_rings;
        RC_ASSERT(placed.nodes.shares.at(node).frame_mbufs >= own + shared);
    }
}

}  // namespace
}  // namespace posthaste::controlplane
