// SPDX-License-Identifier: BSD-3-Clause
// NUMA nodes from files that look like the kernel's.
#include "controlplane/numa/topology.h"

#include <gtest/gtest.h>

#include <fstream>

#include "tests/support/scratch_directory.h"

namespace posthaste::controlplane {
namespace {

class topology : public testing::Test {
  protected:
    topology() {
        for (const char* cpu : {"/cpu10", "/cpu2", "/cpulist", "/cpumap"}) {
            put(node_folder(0) + cpu, "");
        }
        put(node_folder(1) + "/cpu3", "");
        put("sys/devices/system/node/online", "0-1");
    }

    void put(const std::string& file, const std::string& text) {
        std::filesystem::create_directories((root.path() / file).parent_path());
        std::ofstream(root / file) << text << '\n';
    }

    [[nodiscard]] Topology read() const { return read_topology(root.path()); }

    support::ScratchDirectory root;
};

TEST_F(topology, nodes_have_their_cpus_pages_and_devices) {
    put(node_folder(1) + "/hugepages/hugepages-2048kB/free_hugepages", "3");
    put(node_folder(1) + "/hugepages/hugepages-2048kB/nr_hugepages", "5");
    put(node_folder(1) + "/hugepages/hugepages-1048576kB/free_hugepages", "1");
    put("sys/bus/pci/devices/0000:03:00.0/numa_node", "1");
    put("sys/bus/pci/devices/0000:04:00.0/numa_node", "-1");
    const Topology found = read();
    ASSERT_EQ(found.nodes.size(), 2U);
    EXPECT_EQ(found.nodes.at(0).cpus, (std::vector<unsigned>{2, 10}));
    EXPECT_EQ(found.node_of_cpu(3), 1);
    EXPECT_EQ(found.free_mb(0), 0U);
    EXPECT_EQ(found.free_mb(1), 1'030U);
    EXPECT_EQ(found.nodes.at(1).small_pages, 5U);
    EXPECT_EQ(found.node_of_card("0000:03:00.0"), 1);
    EXPECT_EQ(found.node_of_card("0000:04:00.0"), kNoNode);
}

TEST_F(topology, a_node_is_usable_if_it_has_a_cpu_and_memory_for_this_process) {
    put(node_folder(2) + "/meminfo", "Node 2 MemTotal: 1024 kB");
    EXPECT_TRUE(read().is_usable(0) && read().is_usable(1));
    EXPECT_FALSE(read().is_usable(2));
    put("proc/self/status", "Name:\tposthaste\nMems_allowed:\t00000000,00000002");
    EXPECT_FALSE(read().is_usable(0));
    EXPECT_TRUE(read().is_usable(1));
    put(node_folder(1) + "/meminfo", "Node 1 MemTotal:        0 kB\nNode 1 MemFree: 0 kB");
    EXPECT_FALSE(read().is_usable(1));
}

TEST_F(topology, a_kernel_without_numa_has_no_nodes) {
    EXPECT_TRUE(read_topology("/no/such/folder").nodes.empty());
}

TEST_F(topology, cpus_are_written_as_ranges) {
    EXPECT_EQ(cpu_ranges({0, 1, 2, 3, 8, 10, 11}), "0-3,8,10-11");
}

}  // namespace
}  // namespace posthaste::controlplane
