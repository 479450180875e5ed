// SPDX-License-Identifier: BSD-3-Clause
// The doctor's findings for machines that are made of files in a folder.
#include <gtest/gtest.h>

#include <fstream>

#include "tests/support/scratch_directory.h"
#include "tools/ctl/doctor/checks.h"
#include "tools/ctl/doctor/nic_guard.h"
#include "tools/ctl/doctor/offer.h"

namespace posthaste::tools::doctor {
namespace {

struct Model {
    const char* vendor;
    const char* device;
    const char* library;
};

constexpr Model kX520 = {"0x8086", "0x10fb", "ixgbe"};
constexpr Model kE810 = {"0x8086", "0x1592", "ice"};
constexpr Model kVirtualFunction = {"0x8086", "0x1889", "iavf"};
constexpr Model kConnectX5 = {"0x15b3", "0x1017", "mlx5"};
constexpr Model kVirtio = {"0x1af4", "0x1041", "virtio"};
constexpr Model kRealtek = {"0x10ec", "0x8168", "none"};

const std::string kFirst = "0000:03:00.0";
const std::string kSecond = "0000:03:00.1";
const std::string kDevices = "sys/bus/pci/devices/";
const std::string kCores = "sys/devices/system/cpu/";
const std::string kClock = "sys/devices/system/clocksource/clocksource0/";
const std::string kPages = "sys/kernel/mm/hugepages/hugepages-2048kB/";
const std::string kCardPort = "[port a]\ndevice = 03:00.0\n";
const std::string kKernelPort = "[port a]\ndevice = net_af_packet0,iface=eth1\n";

#define EXPECT_HAS(text, part) EXPECT_PRED_FORMAT2(testing::IsSubstring, part, text)
#define EXPECT_LACKS(text, part) EXPECT_PRED_FORMAT2(testing::IsNotSubstring, part, text)

// A machine in good order, without cards. It is managed through eth0; eth1 and eth2 are spare.
class doctor : public testing::Test {
  protected:
    doctor() {
        write("proc/cpuinfo",
              "vendor_id\t: GenuineIntel\nflags\t\t: ssse3 sse4_2 popcnt aes avx2 bmi1 bmi2 "
              "constant_tsc nonstop_tsc");
        write(kCores + "online", "0-7");
        write(kCores + "isolated", "2-3");
        write(kClock + "current_clocksource", "tsc");
        write(kPages + "free_hugepages", "512");
        write(kPages + "nr_hugepages", "512");
    }

    void write(const std::string& file, const std::string& text = "") {
        fs::create_directories((root.path() / file).parent_path());
        std::ofstream(root / file) << text << '\n';
    }

    void link(const fs::path& from, const fs::path& to) {
        fs::create_directories(from.parent_path());
        fs::remove(from);
        fs::create_symlink(to, from);
    }

    void bind(const std::string& address, const std::string& driver) {
        link(root / (kDevices + address + "/driver"), "../drivers/" + driver);
    }

    // With the real library of its poll mode driver.
    void card(const std::string& address,
              Model model,
              const std::string& driver,
              const std::string& interface = "") {
        write(kDevices + address + "/class", "0x020000");
        write(kDevices + address + "/vendor", model.vendor);
        write(kDevices + address + "/device", model.device);
        bind(address, driver);
        if (!interface.empty()) {
            write(kDevices + address + (driver == "virtio-pci" ? "/virtio0/net/" : "/net/") +
                  interface);
        }
        const auto file = std::string("librte_net_") + model.library + ".so." POSTHASTE_DPDK_ABI;
        link(driver_folder(root.path()) / file, driver_folder("/") / file);
    }

    void iommu_group(const Words& members, const char* type = "DMA-FQ") {
        const std::string folder = "sys/kernel/iommu_groups/" + members.front();
        write(folder + "/type", type);
        for (const std::string& member : members) {
            write(folder + "/devices/" + member);
            link(root / (kDevices + member + "/iommu_group"), root / folder);
        }
    }

    // Cores 0 to 3 are on node 0, the others on node 1. Each node has 20 MB of free hugepages.
    void two_nodes() {
        for (int core = 0; core < 8; ++core) {
            const std::string node = controlplane::node_folder(core / 4);
            write(node + "/cpu" + std::to_string(core));
            write(node + "/meminfo", "Node 0 MemTotal: 1048576 kB");
            write(node + "/hugepages/hugepages-2048kB/free_hugepages", "10");
            write(node + "/hugepages/hugepages-2048kB/nr_hugepages", "15");
        }
        write("proc/meminfo", "MemAvailable: 1900000 kB");
    }

    // Warnings and problems as "LEVEL TOPIC: TEXT", each command as "$ COMMAND".
    std::string complaints(const Needs& needs = {}) {
        std::string text;
        for (const Finding& finding : examine(read_machine(root.path(), interfaces), needs)) {
            if (finding.level >= Level::warning) {
                text += (finding.level == Level::problem ? "problem " : "warning ") +
                        finding.topic + ": " + finding.text + "\n";
            }
            for (const std::string& command : finding.commands) {
                text += "$ " + command + "\n";
            }
        }
        return text;
    }

    std::string complaints(const std::string& ini) { return complaints(needs_of(ini)); }

    Needs needs_of(const std::string& ini) {
        return parse_needs(ini + "\n[system]\nrun_dir = " + root / "run", "a.ini").value();
    }

    std::string offer() { return offer_ini(read_machine(root.path(), interfaces)).value_or(""); }

    // What the service learns about the first of its NICs, as "USE: CAUSE".
    std::string verdict(const Words& ports = {kFirst}) {
        constexpr std::array kUses = {"free", "unsettled", "expected", "hidden", "certain"};
        const Machine machine = read_machine(root.path(), interfaces, ports);
        const NicVerdict found = NicGuard(machine, ports).check_for_binding(ports.front());
        EXPECT_EQ(found.fix.empty(), !found.is_refused());
        return kUses.at(static_cast<std::size_t>(found.use)) +
               (found.cause.empty() ? "" : ": " + found.cause);
    }

    // A booting machine: eth0 is its management NIC, and eth1 is meant for the router.
    void boot(Model model = kX520, const std::string& driver = "ixgbe") {
        card(kFirst, model, driver, "eth1");
        card(kSecond, kX520, "ixgbe", "eth0");
        interfaces = {{.name = "eth0", .index = 2, .is_up = true},
                      {.name = "eth1", .index = 3, .is_up = true, .has_carrier = true}};
    }

    void networkd(int index, const std::string& text) {
        const std::string file = "etc/systemd/network/" + std::to_string(index) + ".network";
        write(file, text);
        write("run/systemd/netif/links/" + std::to_string(index),
              "ADMIN_STATE=configuring\nNETWORK_FILE=/" + file);
    }

    support::ScratchDirectory root;
    std::vector<Interface> interfaces = {
        {.name = "eth0", .is_up = true, .has_default_route = true, .addresses = {"192.0.2.9/24"}},
        {.name = "eth1", .is_up = true},
        {.name = "eth2"}};
};

TEST_F(doctor, a_spare_card_is_bound_to_vfio) {
    card(kFirst, kX520, "ixgbe", "eth1");
    iommu_group({kFirst});
    EXPECT_HAS(complaints(), "$ modprobe vfio-pci\n$ dpdk-devbind.py --bind=vfio-pci " + kFirst);
    bind(kFirst, "vfio-pci");
    EXPECT_EQ(complaints(), "");
}

TEST_F(doctor, a_card_that_the_machine_may_need_is_never_taken) {
    card(kFirst, kVirtio, "virtio-pci", "eth0");
    for (const Interface& used :
         std::vector<Interface>{{.name = "eth0", .has_default_route = true},
                                {.name = "eth0", .has_connections = true},
                                {.name = "eth0", .addresses = {"2001:db8::1/64"}},
                                {.name = "eth0", .uppers = {"bond0"}},
                                {.name = "eth0", .is_up = true},
                                {.name = "lo", .is_ethernet = false}}) {
        interfaces = {used};
        EXPECT_LACKS(complaints() + complaints(kCardPort), "devbind");
        EXPECT_HAS(complaints(kCardPort), "problem card: in use by the kernel: eth0");
        EXPECT_EQ(offer(), "");
    }
    interfaces = {{.name = "eth0"}};
    EXPECT_HAS(complaints(), "devbind");
    write(kDevices + kFirst + "/sriov_numvfs", "2");
    EXPECT_LACKS(complaints(), "devbind");
}

TEST_F(doctor, the_iommu_group_of_the_management_card_stays_with_the_kernel) {
    card(kFirst, kX520, "ixgbe", "eth1");
    card(kSecond, kX520, "ixgbe", "eth0");
    iommu_group({kFirst, kSecond});
    EXPECT_HAS(complaints(kCardPort), "shares its IOMMU group with " + kSecond);
    EXPECT_LACKS(complaints() + complaints(kCardPort), "devbind");
    EXPECT_HAS(offer(), "device = net_af_packet0,iface=eth1\n");
}

TEST_F(doctor, a_spare_card_of_the_same_iommu_group_is_bound_too_but_no_bridge) {
    card(kFirst, kX520, "vfio-pci");
    card(kSecond, kX520, "ixgbe", "eth2");
    bind("0000:00:01.0", "pcieport");
    iommu_group({kFirst, kSecond, "0000:00:01.0"});
    EXPECT_HAS(complaints(kCardPort), "--bind=vfio-pci " + kSecond);
    EXPECT_LACKS(complaints(kCardPort), "00:01.0");
}

TEST_F(doctor, the_service_binds_an_iommu_group_only_if_all_its_nics_are_ports) {
    card(kFirst, kX520, "ixgbe", "eth1");
    card(kSecond, kX520, "ixgbe", "eth2");
    iommu_group({kFirst, kSecond});
    EXPECT_HAS(verdict(), "certain: it shares its IOMMU group with " + kSecond);
    EXPECT_EQ(verdict({kFirst, kSecond}), "free");
    write("lib/systemd/system/posthaste.service");
    Needs needs = needs_of(kCardPort + "[port b]\ndevice = 03:00.1");
    needs.path = kDefaultConfig;
    EXPECT_LACKS(complaints(needs), "problem");
    bind(kFirst, "vfio-pci");
    EXPECT_HAS(verdict(), "certain: it shares");
    bind(kSecond, "pci-stub");
    EXPECT_EQ(verdict(), "free");
    write(kDevices + kSecond + "/class", "0x010802");
    bind(kSecond, "nvme");
    EXPECT_HAS(verdict({kFirst, kSecond}), "certain: it shares");
    EXPECT_EQ(verdict({kSecond}), "certain: it is not a NIC");
}

TEST_F(doctor, a_nic_without_an_interface_is_elsewhere_unless_no_driver_would_create_one) {
    card(kFirst, kX520, "ixgbe");
    EXPECT_EQ(verdict(), "hidden: its interface is in another network namespace");
    bind(kFirst, "pci-stub");
    EXPECT_EQ(verdict(), "free");
    bind(kFirst, "virtio-pci");
    write(kDevices + kFirst + "/virtio0/device");
    EXPECT_EQ(verdict(), "free");
    link(root / (kDevices + kFirst + "/virtio0/driver"), "../virtio_net");
    EXPECT_HAS(verdict(), "another network namespace");
}

TEST_F(doctor, a_nic_that_is_up_may_be_for_management_until_another_one_is) {
    boot();
    interfaces[0].has_carrier = true;
    EXPECT_HAS(verdict(), "expected: eth1 is up, and no NIC has a management address");
    write(kDevices + kSecond + "/sriov_numvfs", "2");
    interfaces.push_back({.name = "docker0", .addresses = {"172.17.0.1/16"}});
    EXPECT_HAS(verdict(), "expected");
    interfaces[1].is_up = false;
    EXPECT_HAS(verdict(), "unsettled");
    interfaces[1].is_up = true;
    interfaces[0].addresses = {"192.0.2.9/24"};
    EXPECT_EQ(verdict(), "free");
}

TEST_F(doctor, a_management_link_that_is_down_refuses_only_its_own_nic) {
    boot();
    EXPECT_HAS(verdict(), "unsettled");
    EXPECT_LACKS(complaints(kCardPort), "in use by the kernel");
    EXPECT_HAS(verdict({kSecond}), "expected: eth0 is up");
    interfaces[1].has_dhcp_client = true;
    EXPECT_HAS(verdict(), "expected: eth1 waits for an address");
    interfaces[0].has_default_route = true;
    EXPECT_HAS(verdict(), "unsettled");
    bind(kFirst, "vfio-pci");
    EXPECT_EQ(verdict(), "free");
}

TEST_F(doctor, the_settings_of_networkd_tell_the_management_nic_from_the_ports) {
    boot();
    interfaces[1].has_carrier = false;
    networkd(2, "[Match]\r\nPath = pci-" + kSecond + "\r\n[Network]\r\nDHCP = yes\r\n");
    networkd(3, "[Match]\nName=eth*\n[Network]\n#DHCP=yes\nLinkLocalAddressing=no");
    EXPECT_EQ(verdict(), "free");
    EXPECT_EQ(verdict({kSecond}),
              "expected: eth0 is about to be configured by /etc/systemd/network/2.network");
    write("etc/systemd/network/3.network.d/more.conf", "[Network]\nDHCP=ipv4");
    EXPECT_HAS(verdict(), "expected: eth1 waits for an address");
    interfaces.push_back({.name = "wg0", .has_default_route = true});
    EXPECT_HAS(verdict(), "unsettled");
    EXPECT_HAS(verdict({kSecond}), "expected: eth0 is about");
    write("run/systemd/netif/links/2", "ADMIN_STATE=pending");
    EXPECT_HAS(verdict({kSecond}), "unsettled");
    write("run/systemd/netif/links/2", "ADMIN_STATE=unmanaged");
    EXPECT_EQ(verdict({kSecond}), "free");
}

TEST_F(doctor, an_interface_that_ifupdown_will_start_is_refused_while_it_is_still_down) {
    card(kFirst, kX520, "ixgbe", "eth2");
    write("etc/network/interfaces", "#auto eth2\nauto lo eth21\niface eth2 inet dhcp");
    EXPECT_EQ(verdict(), "free");
    write("etc/network/interfaces.d/start", "allow-hotplug eth2");
    EXPECT_EQ(verdict(), "expected: eth2 is about to be configured by /etc/network/interfaces");
    write("etc/network/interfaces", "iface eth2 inet manual");
    EXPECT_EQ(verdict(), "free");
}

TEST_F(doctor, a_mellanox_port_may_have_virtual_functions_and_an_advertised_address) {
    boot(kConnectX5, "mlx5_core");
    write(kDevices + kFirst + "/sriov_numvfs", "2");
    write(kDevices + kFirst + "/class", "0x028000");
    iommu_group({kFirst, kSecond});
    interfaces[0].has_carrier = true;
    interfaces[1].has_default_route = true;
    interfaces[1].addresses = interfaces[1].advertised = {"2001:db8::1/64"};
    EXPECT_HAS(verdict(), "unsettled");
    EXPECT_HAS(verdict({kSecond, kFirst}), "certain: it shares");
    fs::remove(root / (kDevices + kSecond + "/iommu_group"));
    EXPECT_HAS(verdict({kSecond, kFirst}), "expected: eth0 is up");
    interfaces[1].addresses.emplace_back("192.0.2.9/24");
    EXPECT_EQ(verdict(), "certain: eth1 has the default route");
}

TEST_F(doctor, without_an_iommu_the_module_depends_on_card_and_kernel) {
    card(kFirst, kX520, "ixgbe", "eth1");
    card(kSecond, kVirtualFunction, "iavf", "eth2");
    EXPECT_HAS(complaints(), "intel_iommu=on iommu=pt");
    EXPECT_HAS(complaints(), "--bind=uio_pci_generic " + kFirst);
    EXPECT_HAS(complaints(), "--bind=igb_uio " + kSecond);
    write("proc/sys/kernel/osrelease", "6.1");
    write("boot/config-6.1", "CONFIG_VFIO_NOIOMMU=y");
    EXPECT_HAS(complaints(), "$ echo 1 > /sys/module/vfio/parameters/enable_unsafe_noiommu_mode");
    EXPECT_HAS(complaints(), "--bind=vfio-pci " + kSecond);
}

TEST_F(doctor, cards_that_cannot_use_uio_pci_generic_get_igb_uio) {
    card(kFirst, {"0x1d0f", "0xec20", "ena"}, "ena", "eth1");
    card(kSecond, {"0x8086", "0x1572", "i40e"}, "uio_pci_generic");
    EXPECT_HAS(complaints(), "dpdk-kmods-dkms\n$ modprobe igb_uio wc_activate=1\n");
    EXPECT_HAS(complaints(), "--bind=igb_uio " + kFirst);
    EXPECT_HAS(complaints(), "problem card: bound to uio_pci_generic; DPDK needs igb_uio");
    bind(kSecond, "igb_uio");
    EXPECT_LACKS(complaints(), kSecond);
}

TEST_F(doctor, uio_works_behind_an_iommu_only_in_passthrough) {
    card(kFirst, kX520, "uio_pci_generic");
    iommu_group({kFirst});
    EXPECT_HAS(complaints(), "--bind=vfio-pci");
    iommu_group({kFirst}, "identity");
    EXPECT_EQ(complaints(), "");
}

TEST_F(doctor, a_mellanox_card_needs_its_kernel_driver) {
    card(kFirst, kConnectX5, "mlx5_core", "eth1");
    write("sys/module/mlx5_core");
    write("sys/module/ib_uverbs");
    EXPECT_HAS(complaints(), "$ modprobe mlx5_ib\n");
    write("sys/module/mlx5_ib");
    EXPECT_EQ(complaints(), "");
    bind(kFirst, "vfio-pci");
    EXPECT_HAS(complaints(), "--bind=mlx5_core " + kFirst);
}

TEST_F(doctor, a_mellanox_port_may_be_up_on_a_machine_without_management_network) {
    card(kFirst, kConnectX5, "mlx5_core", "eth1");
    interfaces = {{.name = "eth1", .is_up = true}};
    EXPECT_LACKS(complaints(kCardPort), "in use by the kernel");
    EXPECT_EQ(offer(), "");
}

TEST_F(doctor, a_missing_poll_mode_driver_is_named_by_its_package) {
    card(kFirst, kX520, "ixgbe", "eth1");
    card(kSecond, kConnectX5, "mlx5_core", "eth2");
    fs::remove_all(driver_folder(root.path()));
    EXPECT_HAS(complaints(), "$ apt-get install librte-net-ixgbe" POSTHASTE_DPDK_ABI "\n");
    EXPECT_HAS(complaints(), "$ apt-get install librte-net-mlx5-" POSTHASTE_DPDK_ABI "\n");
    EXPECT_HAS(complaints(kKernelPort), "$ apt-get install librte-net-af-packet");
}

TEST_F(doctor, a_card_that_dpdk_does_not_know_is_used_through_the_kernel) {
    card(kFirst, kRealtek, "r8169", "eth1");
    EXPECT_LACKS(complaints(), "problem");
    EXPECT_HAS(complaints(kCardPort), "problem driver");
    EXPECT_HAS(offer(), "iface=eth1\n");
}

TEST_F(doctor, an_e810_needs_its_firmware_uncompressed) {
    card(kFirst, kE810, "vfio-pci");
    write("lib/firmware/intel/ice/ddp/ice.pkg.xz");
    EXPECT_HAS(complaints(), "problem firmware: /lib/firmware/intel/ice/ddp/ice.pkg");
    write("lib/firmware/updates/intel/ice/ddp/ice.pkg");
    EXPECT_LACKS(complaints(), "firmware");
}

TEST_F(doctor, a_file_narrows_the_findings_to_its_cards) {
    card(kSecond, kX520, "ixgbe", "eth2");
    EXPECT_LACKS(complaints(kCardPort), kSecond);
    EXPECT_HAS(complaints(kCardPort), "problem card: there is no such");
    EXPECT_HAS(complaints("[port a]\ndevice = net_bonding0,slave=03:00.1"), kSecond);
}

TEST_F(doctor, the_members_of_a_bond_are_examined_with_the_vlans_of_all_its_ports) {
    card(kSecond, kX520, "ixgbe", "eth2");
    interfaces[1].offloads = {"rx-vlan-filter"};
    const std::string bond =
        "[port a]\nbond = lacp\nmembers = 03:00.1, net_af_packet0,iface=eth1\n";
    EXPECT_HAS(complaints(bond), "--bind=uio_pci_generic " + kSecond);
    EXPECT_HAS(complaints(bond), "$ apt-get install librte-net-bond");
    EXPECT_LACKS(complaints(bond), "rx-vlan-filter");
    EXPECT_HAS(complaints("[port b]\nparent = a\nvlan = 7\n" + bond), "eth1 rx-vlan-filter off");
}

TEST_F(doctor, missing_hugepages_are_added_to_those_in_use) {
    write(kPages + "free_hugepages", "10");
    Needs needs = needs_of(kCardPort + "[eal]\nmemory_mb = 101");
    EXPECT_HAS(complaints(needs), "problem hugepages: 20 MB are free, 101 MB are needed");
    EXPECT_HAS(complaints(needs), "$ echo 553 > /" + kPages + "nr_hugepages");
    needs.is_running = true;
    EXPECT_LACKS(complaints(needs), "hugepages");
    EXPECT_HAS(complaints(kCardPort + "[eal]\nhugepages = no"), "problem hugepages");
    EXPECT_LACKS(complaints(kKernelPort + "[eal]\nhugepages = no"), "hugepages");
}

TEST_F(doctor, hugepages_are_counted_on_each_node_of_the_plan) {
    two_nodes();
    Needs needs = needs_of(kCardPort);
    read_plan(R"({"nodes": [{"node": 0, "megabytes": 20}, {"node": 1, "megabytes": 50}],
                  "problems": ["no memory"], "warnings": ["far"]})",
              needs);
    EXPECT_HAS(complaints(needs),
               "problem hugepages: 20 MB are free, 50 MB are needed\n$ echo 30 > "
               "/sys/devices/system/node/node1/hugepages/hugepages-2048kB/nr_hugepages\n"
               "problem numa: no memory\nwarning numa: far\n");
    EXPECT_LACKS(complaints(needs), "node0");
    needs.nodes[1].megabytes = 1'100;
    EXPECT_HAS(complaints(needs), "more than the available memory");
}

TEST_F(doctor, the_offer_gives_each_card_a_worker_on_its_node) {
    two_nodes();
    write(kCores + "isolated", "2-3,6");
    card(kFirst, kX520, "vfio-pci");
    card(kSecond, kX520, "vfio-pci");
    write(kDevices + kFirst + "/numa_node", "1");
    write(kDevices + kSecond + "/numa_node", "0");
    EXPECT_EQ(needs_of(offer()).cores, (std::vector<unsigned>{4, 6, 2}));
    EXPECT_HAS(offer(), "198.18.1.1/24\nworkers = 1\n");
    write(kDevices + kSecond + "/numa_node", "1");
    EXPECT_EQ(needs_of(offer()).cores, (std::vector<unsigned>{4, 6}));
    EXPECT_HAS(complaints(kCardPort), "set [eal] cores = 4,6\n");
    write(controlplane::node_folder(1) + "/meminfo", "Node 1 MemTotal: 0 kB");
    EXPECT_HAS(complaints(), "warning numa: on node 1, which has no memory");
}

TEST_F(doctor, firmware_that_debian_lacks_is_downloaded) {
    card(kFirst, {"0x14e4", "0x164f", "bnx2x"}, "vfio-pci");
    card(kSecond, {"0x14e4", "0x168e", "bnx2x"}, "vfio-pci");
    EXPECT_HAS(complaints(kCardPort), "-o /lib/firmware/bnx2x/bnx2x-e1h-7.13.11.0.fw https:");
    EXPECT_HAS(complaints(), "-o /lib/firmware/bnx2x/bnx2x-e2-7.13.11.0.fw https:");
}

TEST_F(doctor, what_the_service_does_at_its_start_is_no_problem) {
    card(kFirst, kX520, "ixgbe", "eth1");
    iommu_group({kFirst});
    write(kPages + "free_hugepages", "0");
    write("lib/systemd/system/posthaste.service");
    Needs needs = needs_of(kCardPort + "[eal]\nmemory_mb = 100");
    EXPECT_HAS(complaints(needs), "problem card");
    needs.path = kDefaultConfig;
    EXPECT_LACKS(complaints(needs), "problem");
    write("proc/meminfo", "MemAvailable:   50000 kB");
    EXPECT_HAS(complaints(needs), "problem hugepages");
    EXPECT_LACKS(complaints(needs), "nr_hugepages");
}

TEST_F(doctor, each_worker_needs_an_isolated_physical_core) {
    const std::string cores = kCardPort + "[eal]\ncores = ";
    EXPECT_LACKS(complaints(cores + "1, 2-3"), "cores");
    EXPECT_HAS(complaints(cores + "1, 5"), "isolcpus=2,3,5 nohz_full=2,3,5 irqaffinity=0,1,4,6,7");
    EXPECT_LACKS(complaints(cores + "1, 0"), "isolcpus");
    EXPECT_HAS(complaints(kCardPort), "set [eal] cores = 0,2\n");
    EXPECT_HAS(complaints(cores + "1, 8"), "problem cores: there is no core 8");
    write(kCores + "cpu8/online", "0");
    EXPECT_HAS(complaints(cores + "1, 8"), "$ echo 1 > /" + kCores + "cpu8/online");
    write(kCores + "cpu2/topology/thread_siblings_list", "2-3");
    EXPECT_HAS(complaints(cores + "1, 2, 3"), "2,3 share one physical core");
}

TEST_F(doctor, missing_features_of_the_cpu_are_named) {
    write("proc/cpuinfo", "flags : ssse3 sse4_2 popcnt aes bmi1 bmi2");
    EXPECT_HAS(complaints(), "warning cpu: forwarding is slower without avx2;");
    EXPECT_HAS(complaints(), "lacks constant_tsc");
    write("proc/cpuinfo", "flags : sse2 hypervisor");
    EXPECT_HAS(complaints(), "problem cpu");
    EXPECT_HAS(complaints(), "-cpu host");
}

TEST_F(doctor, the_tsc_is_advised_only_if_the_kernel_offers_it) {
    write(kClock + "current_clocksource", "hpet");
    EXPECT_HAS(complaints(), "warning clock");
    EXPECT_LACKS(complaints(), "echo tsc");
    write(kClock + "available_clocksource", "tsc hpet ");
    EXPECT_HAS(complaints(), "$ echo tsc > /" + kClock + "current_clocksource");
}

TEST_F(doctor, addresses_are_removed_only_if_management_is_elsewhere) {
    interfaces[1].addresses = {"2001:db8::1/64"};
    EXPECT_HAS(complaints(kKernelPort), "$ ip address flush dev eth1");
    EXPECT_LACKS(complaints(kKernelPort + "[cluster]\naddress = 2001:DB8:0::1"), "flush");
    interfaces[0].has_default_route = false;
    EXPECT_HAS(complaints(kKernelPort), "warning addresses");
    EXPECT_LACKS(complaints(kKernelPort), "flush");
}

TEST_F(doctor, vlan_offloads_matter_only_to_a_port_with_a_vlan) {
    interfaces[1].offloads = {"rx-gro", "rx-vlan-filter", "rx-vlan-hw-parse"};
    EXPECT_LACKS(complaints(kKernelPort), "ethtool");
    EXPECT_HAS(complaints(kKernelPort + "vlan = 7"), "$ ethtool -K eth1 rx-vlan-filter off");
}

TEST_F(doctor, the_offer_puts_workers_on_isolated_physical_cores) {
    card(kFirst, kX520, "ixgbe", "eth1");
    card(kSecond, kX520, "vfio-pci");
    EXPECT_EQ(needs_of(offer()).cores, (std::vector<unsigned>{0, 2, 3}));
    write(kCores + "cpu3/topology/thread_siblings_list", "2-3");
    EXPECT_EQ(needs_of(offer()).cores, (std::vector<unsigned>{0, 2}));
    write(kCores + "online", "0");
    EXPECT_TRUE(needs_of(offer()).share_cores);
}

TEST_F(doctor, a_bad_value_is_named_with_its_line) {
    EXPECT_EQ(parse_needs(kCardPort + "[eal]\ncores = 3-1", "a.ini").error(),
              "a.ini:4: cores = 3-1: not a valid value");
    EXPECT_EQ(parse_needs("", "a.ini").error(), "a.ini: no [port NAME] section");
}

TEST_F(doctor, names_stay_text_in_commands) {
    EXPECT_EQ(shell_word("eth0.7"), "eth0.7");
    EXPECT_EQ(shell_word("a$b"), "'a$b'");
    EXPECT_EQ(shell_word("a'\x1b"), R"($'a\x27\x1b')");
}

}  // namespace
}  // namespace posthaste::tools::doctor
