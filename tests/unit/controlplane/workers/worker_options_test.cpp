// SPDX-License-Identifier: BSD-3-Clause
// The keys of an ini file reach the options of workers, tables and ports.
#include "controlplane/workers/worker_options.h"

#include <gtest/gtest.h>

#include <vector>

#include "controlplane/workers/port_views.h"

namespace posthaste::controlplane {
namespace {

Config two_workers_on_two_ports() {
    return parse_config(
               "[eal]\nshare_cores = yes\n"
               "[dataplane]\nworkers = 2\nburst = 16\ntx_backlog = 128\nshed = no\n"
               "udp_port = 5000\n"
               "[lookup]\ntable = no\ncache_kb = 64\n"
               "[capabilities]\nconversations = 4096\nfan_out_max = 9\nlocal_first = yes\n"
               "[port a]\ndevice = net_null0\nrole = edge\naddresses = 10.0.0.1/24, fd00::1/64\n"
               "queues = 3\nvlan = 7\nidentity = open\nsource_check = tag\nerror_rate = 900\n"
               "[port b]\ndevice = net_null1\nrole = fabric\naddresses = 10.1.0.1/24\n",
               "test.ini")
        .value();
}

std::vector<DeviceQueues> queues_with_sockets() {
    const std::vector<dataplane::TxAssignment> tx = {{0, nullptr, true}, {1, nullptr, true}};
    return {{.rx_queues = 3,
             .rx_ring_frames = 256,
             .tx = tx,
             .sockets = {5},
             .has_descriptor_status = true},
            {.rx_queues = 1, .rx_ring_frames = 512, .tx = tx}};
}

TEST(worker_options, have_the_keys_of_the_file) {
    const Config config = two_workers_on_two_ports();
    const dataplane::WorkerOptions worker = worker_options(config);
    EXPECT_EQ(worker.burst, 16);
    EXPECT_EQ(worker.tx_backlog, 128U);
    EXPECT_EQ(worker.conversations, 4'096U);
    EXPECT_FALSE(worker.shed);
    EXPECT_TRUE(worker.shares_core);
    EXPECT_NE(worker.conversation_seed, worker_options(config).conversation_seed);
    const MemoryPlan plan = plan_memory(config);
    EXPECT_EQ(fib_options(config, plan).cache_lines, 2 * 1'024U);
    EXPECT_FALSE(fib_options(config, plan).table);
    EXPECT_EQ(fib_options(config, plan).capacity, fib_capacity(config));
}

TEST(worker_options, each_worker_gets_its_queues_and_sleeps_only_if_all_have_sockets) {
    const Config config = two_workers_on_two_ports();
    dataplane::WorkerOptions worker = worker_options(config);
    assign_queues(worker, 0, config, queues_with_sockets());
    EXPECT_EQ(worker.rx.size(), 3U);
    EXPECT_TRUE(worker.sockets.empty());
    assign_queues(worker, 1, config, queues_with_sockets());
    EXPECT_EQ(worker.id, 1U);
    ASSERT_EQ(worker.rx.size(), 1U);
    EXPECT_EQ(worker.rx[0].port, 0);
    EXPECT_EQ(worker.rx[0].queue, 1);
    EXPECT_EQ(worker.rx[0].frames, 256);
    EXPECT_TRUE(worker.rx[0].has_descriptor_status);
    ASSERT_EQ(worker.tx.size(), 2U);
    EXPECT_EQ(worker.tx[1].queue, 1);
    EXPECT_EQ(worker.sockets, std::vector<int>{5});
}

TEST(port_views, join_the_keys_of_the_file_with_the_status_of_each_port) {
    const std::vector<PortStatus> status = {{.ethdev = 4, .mtu = 1'400, .partial_checksums = true},
                                            {.ethdev = 6, .mtu = 1'500, .up = false}};
    const dataplane::ForwardingState state = configured_state(two_workers_on_two_ports(), status);
    EXPECT_EQ(state.fan_out_max, 9);
    EXPECT_TRUE(state.local_first);
    ASSERT_EQ(state.ports.size(), 2U);
    const dataplane::PortView& edge = state.ports[0];
    EXPECT_TRUE(edge.up && edge.wants_tags() && edge.wants_keys && edge.rules.partial_checksums);
    EXPECT_EQ(edge.ethdev, 4);
    EXPECT_EQ(edge.mtu, 1'400);
    EXPECT_EQ(edge.error_rate, 450U) << "the control thread has the other half";
    EXPECT_EQ(edge.rules.vlan, 7);
    EXPECT_EQ(edge.rules.udp_port, 5'000);
    EXPECT_EQ(edge.rules.ipv4_count, 1);
    EXPECT_EQ(edge.rules.ipv6_count, 1);
    EXPECT_FALSE(state.ports[1].up || state.ports[1].rules.edge);
}

}  // namespace
}  // namespace posthaste::controlplane
