// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/selftest/facts.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "tests/support/scratch_directory.h"

namespace {

using namespace posthaste::controlplane::selftest;

class selftest_facts : public testing::Test {
  protected:
    std::filesystem::path place(const std::string& name) {
        std::filesystem::create_directories((root / name).parent_path());
        return root / name;
    }

    void put(const std::string& name, const char* text) { std::ofstream(place(name)) << text; }

    posthaste::support::ScratchDirectory scratch;
    const std::filesystem::path root = scratch.path();
    const std::string card = "sys/bus/pci/devices/0000:03:00.0/";
};

TEST_F(selftest_facts, only_known_options_of_the_kernel_are_told) {
    put("proc/cmdline", "root=UUID=1234 iommu=pt rd.iscsi.password=sesame isolcpus=2,3 quiet\n");
    put("etc/os-release", "NAME=\"Debian\"\nPRETTY_NAME=\"Debian 12\"\n");
    EXPECT_EQ(machine_facts(root).dump(),
              R"({"system":"Debian 12","kernel_options":"iommu=pt isolcpus=2,3",)"
              R"("iommu":false,"nodes":[]})");
}

TEST_F(selftest_facts, a_card_in_a_narrow_slot_is_a_warning) {
    put(card + "vendor", "0x8086\n");
    put(card + "device", "0x1572\n");
    put(card + "numa_node", "1\n");
    EXPECT_EQ(card_facts(root, "03:00.0").dump(),
              R"({"device":"03:00.0","pci_id":"8086:1572","node":1})");
    EXPECT_FALSE(check_slot(card_facts(root, "03:00.0")));
    put(card + "current_link_speed", "8.0 GT/s PCIe\n");
    put(card + "max_link_speed", "8.0 GT/s PCIe\n");
    put(card + "max_link_width", "8\n");
    put(card + "current_link_width", "8\n");
    EXPECT_EQ(check_slot(card_facts(root, "03:00.0"))->verdict, Verdict::ok);
    put(card + "current_link_width", "4\n");
    EXPECT_EQ(check_slot(card_facts(root, "03:00.0"))->text,
              "the NIC uses x4 at 8.0 GT/s PCIe, but supports x8 at 8.0 GT/s PCIe");
}

TEST_F(selftest_facts, a_process_that_has_the_card_open_is_found) {
    put(card + "uio/uio1/name", "");
    std::filesystem::create_symlink("/dev/uio0", place("proc/41/fd/9"));
    EXPECT_FALSE(other_user(root, "0000:03:00.0"));
    std::filesystem::create_symlink("/dev/uio1", place("proc/42/fd/9"));
    EXPECT_EQ(other_user(root, "0000:03:00.0"), "42");
}

}  // namespace
