// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/ports/driver_check.h"

#include <gtest/gtest.h>

#include <fstream>

#include "dataplane/ports/receive_filters.h"
#include "tests/support/scratch_directory.h"

namespace posthaste::dataplane {
namespace {

namespace fs = std::filesystem;

std::string problem(const char* device, const fs::path& pci_devices = "/nowhere") {
    const auto found = check_driver(DeviceString(device), pci_devices);
    return found.has_value() ? "" : found.error();
}

TEST(driver_check, a_software_device_needs_a_driver_of_its_name) {
    EXPECT_EQ(problem("net_null0"), "");
    EXPECT_EQ(problem("net_no_such0"), "DPDK has no driver for the device net_no_such0");
}

TEST(driver_check, a_card_must_exist_and_be_left_to_dpdk) {
    const support::ScratchDirectory devices;
    for (const char* const driver : {"vfio-pci", "ixgbe"}) {
        const fs::path card = devices.path() / (driver[0] == 'v' ? "0000:03:00.0" : "0000:03:00.1");
        fs::create_directory(card);
        fs::create_symlink(fs::path("/sys/bus/pci/drivers") / driver, card / "driver");
    }
    EXPECT_EQ(problem("03:00.0", devices.path()), "");
    EXPECT_EQ(problem("0000:03:00.1", devices.path()),
              "PCI device 0000:03:00.1 is bound to the kernel's driver ixgbe; bind it with: "
              "dpdk-devbind.py --bind=vfio-pci 0000:03:00.1");
    EXPECT_EQ(problem("0000:03:00.2", devices.path()), "there is no PCI device 0000:03:00.2");
    EXPECT_EQ(problem("net_bonding0,slave=0000:03:00.2", devices.path()),
              "there is no PCI device 0000:03:00.2");
}

std::string problem_of_card(const char* vendor,
                            const char* device,
                            const char* module,
                            const std::string& arguments = "") {
    const support::ScratchDirectory devices;
    const fs::path card = devices.path() / "0000:03:00.0";
    fs::create_directory(card);
    std::ofstream(card / "vendor") << vendor << '\n';
    std::ofstream(card / "device") << device << '\n';
    fs::create_symlink(fs::path("/sys/bus/pci/drivers") / module, card / "driver");
    return problem(("03:00.0" + arguments).c_str(), devices.path());
}

TEST(driver_check, a_card_needs_a_module_that_its_driver_can_use) {
    EXPECT_EQ(problem_of_card("0x8086", "0x10fb", "uio_pci_generic"), "") << "82599";
    EXPECT_EQ(problem_of_card("0x8086", "0x1889", "igb_uio"), "");
    EXPECT_EQ(problem_of_card("0x8086", "0x1889", "uio_pci_generic"),
              "PCI device 0000:03:00.0 is bound to uio_pci_generic, with which DPDK cannot use "
              "this NIC; bind it with: dpdk-devbind.py --bind=vfio-pci 0000:03:00.0, or without "
              "an IOMMU to igb_uio");
}

TEST(driver_check, ena_can_use_uio_pci_generic_only_if_it_polls_its_admin_queue) {
    const auto works_with = [](const char* arguments) {
        return problem_of_card("0x1d0f", "0xec20", "uio_pci_generic", arguments).empty();
    };
    EXPECT_FALSE(works_with(""));
    EXPECT_FALSE(works_with(",control_path_poll_interval=0"));
    EXPECT_EQ(works_with(",control_path_poll_interval=1000"), dpdk_release() >= 2403);
}

TEST(driver_check, a_connectx_card_stays_with_its_kernel_driver) {
    EXPECT_EQ(problem_of_card("0x15b3", "0x1017", "mlx5_core"), "");
    EXPECT_EQ(problem_of_card("0x15b3", "0x1007", "mlx4_core"), "");
    EXPECT_EQ(problem_of_card("0x15b3", "0x1017", "vfio-pci"),
              "PCI device 0000:03:00.0 is bound to vfio-pci, with which DPDK cannot use this "
              "NIC; bind it with: dpdk-devbind.py --bind=mlx5_core 0000:03:00.0");
}

}  // namespace
}  // namespace posthaste::dataplane
