// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/ports/kernel_binding.h"

#include <linux/pci_regs.h>
#include <rte_dev.h>

#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <fstream>

namespace posthaste::dataplane {

namespace {

// When a UIO device is removed, the kernel unmaps its registers, and the next access raises SIGBUS.
// DPDK's handler then maps plain memory there. It passes other faults to the previous handler, and
// would exit without a core dump if there were none (eal_dev.c).
bool survive_unmapped_registers() {
    std::signal(SIGBUS, [](int) { std::abort(); });
    return rte_dev_hotplug_handle_enable() == 0;
}

bool is_uio(const std::filesystem::path& driver) {
    return driver == "uio_pci_generic" || driver == "igb_uio";
}

}  // namespace

KernelBinding::KernelBinding(const std::string& pci_address)
    : device_("/sys/bus/pci/devices/" + pci_address) {
    std::error_code error;
    driver_ = std::filesystem::read_symlink(device_ / "driver", error).filename();
    if (is_uio(driver_)) {
        [[maybe_unused]] static const bool once = survive_unmapped_registers();
    }
}

bool KernelBinding::has_changed() const {
    if (driver_.empty()) {
        return false;
    }
    std::error_code error;
    const std::filesystem::path now =
        std::filesystem::read_symlink(device_ / "driver", error).filename();
    return error ? error == std::errc::no_such_file_or_directory : now != driver_;
}

unsigned KernelBinding::device_id() const {
    unsigned id = 0;
    std::ifstream(device_ / "device") >> std::hex >> id;
    return id;
}

bool KernelBinding::is_silent() const {
    if (driver_ != "vfio-pci" && !is_uio(driver_)) {
        return false;
    }
    // A read that no device answers returns all ones. The vendor ID of a virtual function always
    // does, so this reads the revision and class (see pci_dev_wait() in Linux).
    std::ifstream config;
    config.rdbuf()->pubsetbuf(nullptr, 0);  // each further word would be a read on the bus
    config.open(device_ / "config", std::ios::binary);
    std::uint32_t word = 0;
    config.seekg(PCI_CLASS_REVISION).read(reinterpret_cast<char*>(&word), sizeof word);
    return word == UINT32_MAX;
}

}  // namespace posthaste::dataplane
