// SPDX-License-Identifier: BSD-3-Clause
// Cores, queues and memory on a made-up server with two NUMA nodes.
#include "controlplane/numa/placement.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "controlplane/numa/cores.h"
#include "controlplane/process/eal.h"

namespace posthaste::controlplane {
namespace {

using Numbers = std::vector<unsigned>;

#define EXPECT_HAS(text, part) EXPECT_PRED_FORMAT2(testing::IsSubstring, part, text)

// Cores 0 to 3 and the card of port a are on node 0. Cores 4 to 7 and that of port b are on node 1.
class placement : public testing::Test {
  protected:
    placement() {
        server.nodes[0] = {.cpus = {0, 1, 2, 3}, .free_mb = 1'000, .small_pages = 500};
        server.nodes[1] = {.cpus = {4, 5, 6, 7}, .free_mb = 1'000, .small_pages = 500};
        server.devices = {{"0000:03:00.0", 0}, {"0000:83:00.0", 1}};
        config.dataplane.workers = 2;
        config.agents.agents_max = 200'000;
        config.ports.resize(2);
        config.ports[0].name = "a";
        config.ports[0].device = "03:00.0";
        config.ports[1].name = "b";
        config.ports[1].device = "83:00.0";
    }

    [[nodiscard]] Placement on(const Numbers& cpus) const {
        return place_on_nodes(config, plan_memory(config), server, cpus);
    }

    static std::string said(const std::vector<NodeRemark>& remarks) {
        std::string text;
        for (const NodeRemark& remark : remarks) {
            text += remark.to_text() + '\n';
        }
        return text;
    }

    Topology server;
    Config config;
};

TEST_F(placement, a_router_on_one_node_takes_the_whole_plan_there) {
    server.devices["0000:03:00.0"] = 1;
    config.ports[0].queues = 2;
    const Placement placed = on({4, 5, 6});
    EXPECT_EQ(said(placed.problems) + said(placed.shortages) + said(placed.warnings), "");
    const std::uint32_t total_mb = plan_memory(config).total_mb();
    EXPECT_EQ(placed.nodes.megabytes(), total_mb);
    const auto arguments = eal_arguments(config, placed.cpus, total_mb, placed.nodes);
    EXPECT_EQ(std::ranges::count(arguments, "-m"), 0);
    const auto option = std::ranges::find(arguments, "--socket-mem");
    ASSERT_NE(option, arguments.end());
    EXPECT_EQ(option[1], "0," + std::to_string(total_mb));
}

TEST_F(placement, each_card_has_buffers_and_workers_on_its_node) {
    const Placement placed = on({0, 5, 1});
    EXPECT_EQ(placed.nodes.ports.at("a").pool, 0);
    EXPECT_EQ(placed.nodes.ports.at("a").workers, Numbers{1});
    EXPECT_EQ(placed.nodes.ports.at("b").pool, 1);
    EXPECT_EQ(placed.nodes.ports.at("b").workers, Numbers{0});
    EXPECT_HAS(said(placed.warnings),
               "worker 0 is on core 5 of NUMA node 1, but the route table is on NUMA node 0");
}

TEST_F(placement, auto_queues_follow_the_local_workers_and_those_without_a_nic) {
    config.dataplane.workers = 3;
    for (PortConfig& port : config.ports) {
        port.queues = 3;
        port.auto_queues = true;
    }
    const NodePlan apart = on({0, 1, 2, 5}).nodes;
    EXPECT_EQ(apart.queues_of(config.ports[0]), 2);
    EXPECT_EQ(apart.queues_of(config.ports[1]), 1);
    server.devices["0000:83:00.0"] = 0;
    EXPECT_EQ(on({0, 1, 2, 5}).nodes.ports.at("b").workers, (Numbers{0, 1, 2}));
}

TEST_F(placement, pages_of_another_node_do_not_help_a_card) {
    server.nodes[1].free_mb = 0;
    const Placement placed = on({0, 1, 2});
    const std::uint32_t needed_mb = placed.nodes.megabytes_on(1);
    EXPECT_EQ(said(placed.shortages),
              "[eal] memory_mb: not enough hugepages on NUMA node 1: " + std::to_string(needed_mb) +
                  " MB needed (port b), 0 MB free; reserve them with: echo " +
                  std::to_string(500 + needed_mb / 2) +
                  " > /sys/devices/system/node/node1/hugepages/hugepages-2048kB/nr_hugepages\n");
}

TEST_F(placement, a_card_far_from_its_worker_is_named) {
    EXPECT_HAS(
        said(on({0, 1, 2}).warnings),
        "[port b] device: NIC 0000:83:00.0 is on NUMA node 1, but its worker 0 is on core 1 "
        "of NUMA node 0, so its frames cross nodes; give a worker a core of NUMA node 1 (4-7)");
    config.ports[1].workers = {0};
    EXPECT_HAS(said(on({0, 1, 5}).warnings), "[port b] workers: NIC 0000:83:00.0");
}

TEST_F(placement, a_worker_on_a_node_without_a_card_is_named) {
    server.devices["0000:83:00.0"] = 0;
    EXPECT_EQ(on({0, 1, 5}).nodes.megabytes_on(1), 0U);
    EXPECT_HAS(
        said(on({0, 1, 5}).warnings),
        "worker 1 is on core 5 of NUMA node 1, which has no NIC; give it a core of NUMA node 0");
}

TEST_F(placement, a_table_that_only_fits_another_node_is_named) {
    server.devices["0000:83:00.0"] = 0;
    server.nodes[0].free_mb = 100;
    const Placement placed = on({0, 1, 2});
    EXPECT_EQ(said(placed.shortages), "");
    EXPECT_EQ(placed.nodes.tables, 1);
    EXPECT_HAS(said(placed.warnings), "the route table is on NUMA node 1, because the workers'");
}

TEST_F(placement, a_node_without_memory_cannot_have_a_card_or_the_control_thread) {
    server.nodes[1].has_memory = false;
    const std::string problems = said(on({4, 1, 2}).problems);
    EXPECT_HAS(problems, "[eal] cores: the control thread is on core 4 of NUMA node 1");
    EXPECT_HAS(problems, "echo 0 > /sys/bus/pci/devices/0000:83:00.0/numa_node");
    config.ports.pop_back();
    EXPECT_EQ(said(on({0, 1, 5}).problems), "");
}

TEST_F(placement, each_member_of_a_bond_has_rings_on_its_own_node) {
    config.ports.pop_back();
    config.ports[0].device = "net_bonding0,mode=4,slave=03:00.0,slave=83:00.0";
    const Placement placed = on({0, 1, 2});
    EXPECT_GT(placed.nodes.megabytes_on(1), 0U);
    EXPECT_EQ(placed.nodes.shares.at(1).frame_mbufs, 0U);
    EXPECT_HAS(said(placed.warnings), "NIC 0000:83:00.0 is on NUMA node 1, but the buffers");
}

TEST_F(placement, an_lacp_member_has_its_pool_on_its_node_and_a_further_vlan_has_none) {
    config.dataplane.tx_descriptors = 16'384;
    config.ports[0].device = "";
    config.ports[0].members = {"83:00.0", "03:00.0"};
    config.ports[0].bond = BondMode::active_backup;
    config.ports[1].device = "";
    config.ports[1].parent = "a";
    const std::uint32_t without_mb = on({4, 5, 6}).nodes.megabytes_on(0);
    config.ports[0].bond = BondMode::lacp;
    const Placement placed = on({4, 5, 6});
    EXPECT_GE(placed.nodes.megabytes_on(0), without_mb + 16);
    EXPECT_EQ(placed.nodes.shares.at(0).frame_mbufs, 0U);
    EXPECT_EQ(placed.nodes.shares.at(1).frame_mbufs, plan_memory(config).frame_mbufs);
    EXPECT_HAS(said(placed.warnings), "[port a] members: NIC 0000:03:00.0 is on NUMA node 0");
}

TEST_F(placement, threads_that_move_between_nodes_keep_all_queues) {
    config.eal.share_cores = true;
    const Placement placed = on({0, 1, 5});
    EXPECT_EQ(placed.nodes.ports.at("b").workers, Numbers{});
    EXPECT_HAS(said(placed.warnings), "[eal] share_cores: the threads move");
}

TEST_F(placement, memory_mb_beyond_the_plan_goes_where_pages_are_free) {
    config.lookup.cache_kb = 0;
    config.eal.memory_mb = 1'900;
    const Placement placed = on({0, 1, 5});
    EXPECT_EQ(placed.nodes.megabytes_on(0), 1'000U);
    EXPECT_EQ(placed.nodes.megabytes_on(1), 900U);
    config.eal.memory_mb = plan_memory(config).total_mb();
    EXPECT_HAS(said(on({0, 1, 5}).warnings), "[eal] memory_mb: the router takes");
}

TEST_F(placement, without_a_list_threads_take_cores_near_the_cards) {
    const Numbers all = {0, 1, 2, 3, 4, 5, 6, 7};
    EXPECT_EQ(place_threads(config, near_cpus_first(config, server, all)), (Numbers{0, 1, 4}));
    config.ports[1].queues = 2;
    config.dataplane.workers = 3;
    EXPECT_EQ(place_threads(config, near_cpus_first(config, server, all)), (Numbers{4, 5, 6, 0}));
}

TEST_F(placement, one_node_or_no_hugepages_need_no_plan) {
    config.eal.hugepages = false;
    EXPECT_TRUE(on({0, 1, 2}).nodes.shares.empty());
    config.eal.hugepages = true;
    server.nodes.erase(1);
    EXPECT_TRUE(on({0, 1, 2}).nodes.shares.empty());
}

}  // namespace
}  // namespace posthaste::controlplane
