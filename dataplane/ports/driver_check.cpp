// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/ports/driver_check.h"

#include <dlfcn.h>
#include <rte_build_config.h>
#include <rte_devargs.h>
#include <rte_log.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <iterator>
#include <sstream>
#include <string_view>
#include <system_error>
#include <vector>

#include "dataplane/ports/receive_filters.h"

namespace posthaste::dataplane {
namespace {

namespace fs = std::filesystem;

// Loads DPDK's drivers once; each registers with its bus. EAL later finds them already loaded.
void load_drivers() {
    static const bool loaded = [] {
        std::error_code error;
        for (const auto& entry : fs::directory_iterator(RTE_EAL_PMD_PATH, error)) {
            if (entry.path().filename().string().find(".so") != std::string::npos) {
                dlopen(entry.path().c_str(), RTLD_NOW);
            }
        }
        return true;
    }();
    static_cast<void>(loaded);
}

// Whether a loaded driver accepts devices of this name.
bool has_driver(const std::string& name) {
    const std::uint32_t level = rte_log_get_global_level();
    rte_log_set_global_level(0);  // an unknown name is no error here
    rte_devargs device{};
    const bool found = rte_devargs_parse(&device, name.c_str()) == 0;
    rte_log_set_global_level(level);
    std::free(device.data);
    return found;
}

// Reads a hexadecimal id from a sysfs file; 0 if the file is absent.
unsigned pci_id(const fs::path& file) {
    unsigned id = 0;
    std::ifstream(file) >> std::hex >> id;
    return id;
}

// The kernel modules through which this release of DPDK can use the NIC, the best first.
std::vector<std::string> usable_modules(const fs::path& card, const DeviceString& device) {
    const DriverTraits* const row =
        driver_of_card(pci_id(card / "vendor"), pci_id(card / "device"));
    const DpdkRelease since = row == nullptr ? 0 : row->cards.any_module_since;
    const bool polls = since != 0 && dpdk_release() >= since &&
                       device.value(row->cards.polling_argument).value_or("0") != "0";
    const bool limited = row != nullptr && !polls;
    std::istringstream words{std::string(modules_of(limited ? row->cards : Cards{}))};
    return {std::istream_iterator<std::string>(words), {}};
}

std::expected<void, std::string> check_card(const std::string& address,
                                            const DeviceString& device,
                                            const fs::path& devices) {
    std::error_code error;
    if (!fs::exists(devices / address, error)) {
        return std::unexpected("there is no PCI device " + address);
    }
    const std::string driver = fs::read_symlink(devices / address / "driver", error).filename();
    const std::vector<std::string> modules = usable_modules(devices / address, device);
    if (std::ranges::count(modules, driver) > 0) {
        return {};
    }
    const std::string bound = "PCI device " + address + " is bound to ";
    const std::string cure =
        "; bind it with: dpdk-devbind.py --bind=" + modules.front() + " " + address;
    if (driver.empty() || modules_of({}).find(driver) == std::string_view::npos) {
        return std::unexpected(
            bound + (driver.empty() ? "no driver" : "the kernel's driver " + driver) + cure);
    }
    return std::unexpected(bound + driver + ", with which DPDK cannot use this NIC" + cure +
                           (modules.size() > 1 ? ", or without an IOMMU to " + modules[1] : ""));
}

}  // namespace

std::expected<void, std::string> check_driver(const DeviceString& device,
                                              const fs::path& pci_devices) {
    if (device.name() == kSocketDevice) {
        return check_driver(DeviceString("net_null"), pci_devices);
    }
    std::vector<std::string> cards = device.pci_parts();
    if (device.pci()) {
        cards.push_back(device.name());
    }
    for (const std::string& address : cards) {
        if (auto found = check_card(address, device, pci_devices); !found) {
            return found;
        }
    }
    if (device.pci() || has_driver(device.name())) {
        return {};
    }
    load_drivers();
    if (!has_driver(device.name())) {
        return std::unexpected("DPDK has no driver for the device " + device.name());
    }
    return {};
}

std::expected<void, std::string> check_queue_count(const DeviceString& device, unsigned queues) {
    const QueueLimit& limit = traits_of(device.name()).queue_limit;
    const bool is_old = dpdk_release() < limit.since;
    const unsigned most = is_old ? limit.most_before : limit.most;
    if (most == 0 || queues <= most) {
        return {};
    }
    return std::unexpected("queues = " + std::to_string(queues) + " is more than the device has" +
                           (is_old ? " in this DPDK version" : "") + "; allowed: 1 to " +
                           std::to_string(most));
}

}  // namespace posthaste::dataplane
