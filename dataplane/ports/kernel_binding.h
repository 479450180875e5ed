// SPDX-License-Identifier: BSD-3-Clause
// KernelBinding: notices when a PCI device leaves the kernel driver through which DPDK uses it, or
// leaves the bus.
//
// Unlike vfio-pci, the UIO drivers do not ask before they give a device up. Neither reports a
// device that fails, or is pulled from a slot without a hot-plug controller.
#pragma once

#include <filesystem>
#include <string>

namespace posthaste::dataplane {

class KernelBinding {
  public:
    // Remembers the device's current driver. Any name that is no PCI address is harmless.
    explicit KernelBinding(const std::string& pci_address);

    // True if the device has another driver or none, or was removed. It takes no lock of the
    // device, so it does not block during an unbind.
    [[nodiscard]] bool has_changed() const;
    // True if the device does not answer on the PCI bus. A virtual function is also silent for a
    // moment while the host resets its NIC. False if a kernel driver controls the device (mlx5).
    [[nodiscard]] bool is_silent() const;
    // The PCI device id; 0 if it cannot be read.
    [[nodiscard]] unsigned device_id() const;

  private:
    std::filesystem::path device_;
    std::filesystem::path driver_;  // empty: the device had none
};

}  // namespace posthaste::dataplane
