// SPDX-License-Identifier: BSD-3-Clause
// DeviceState: what the driver reports about a running device: it works, recovers, needs a reset,
// or was removed.
//
// Drivers report this from their own threads at any time. iavf, ixgbevf and ena ask for resets;
// mlx5 and bnxt report removals; bnxt reports its recovery. A report only sets a flag, which the
// control thread reads. See "NIC Reset API" in DPDK's programmer's guide.
//
// On an unbind, the deletion of a virtual function or a slot's power-off, vfio-pci asks for the
// device and holds its lock until the router has released it. DPDK passes the request on as a
// device event, and repeats it until then (pci_vfio_req_handler()).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace posthaste::dataplane {

// In order of severity.
enum class DeviceState : std::uint8_t {
    works,
    needs_restart,  // a queue hangs, or a module may be new; no traffic until a stop and start
    recovering,     // the driver repairs the device itself; no traffic or calls to the driver
    silent,         // it does not answer on the PCI bus; no traffic or calls to the driver
    needs_reset,    // no traffic until rte_eth_dev_reset()
    replaced,       // its kernel interface was recreated; no traffic until it is reopened
    gone,           // removed, or beyond repair
    reclaimed,      // the kernel has asked for the device, or has unbound it
    abandoned,      // a reset failed, and any further call to the driver could crash the process
};

// True if the state calls for Port::reset().
[[nodiscard]] constexpr bool is_broken(DeviceState state) noexcept {
    return state != DeviceState::works && state != DeviceState::recovering &&
           state != DeviceState::silent && state != DeviceState::abandoned;
}

// True if the device stays out of service until the router restarts.
[[nodiscard]] constexpr bool is_lost(DeviceState state) noexcept {
    return state >= DeviceState::gone;
}

// The cause and the fix for the operator, for a state of which is_lost() is true.
[[nodiscard]] const char* lost_device_text(DeviceState state) noexcept;

// Registers callbacks for the driver's reset, removal and recovery events and for the kernel's
// requests, which update device_state(). Call it once for each device, after probing. `names` are
// the names of the device and its PCI parts on their buses.
void watch_device(std::uint16_t ethdev, std::vector<std::string> names);
// Undoes watch_device(). Call it before the device is closed.
void unwatch_device(std::uint16_t ethdev) noexcept;

// Closes the VFIO or UIO files of a PCI device, unless a watched ethdev port still uses it. Only
// then can the kernel finish an unbind or a removal.
void release_pci_device(const std::string& address);

// True if watch_device() is in effect for the device, or its state is `abandoned`. Only the
// device's Port may then call the driver.
[[nodiscard]] bool is_device_claimed(std::uint16_t ethdev) noexcept;
// Whether any device is in the state `abandoned`. If so, rte_eal_cleanup() could crash, because it
// closes all devices.
[[nodiscard]] bool has_abandoned_device() noexcept;

// Whether a device that is silent, gone or reclaimed has yet to be closed.
[[nodiscard]] bool has_unclosed_lost_device() noexcept;

// Returns `works` for kNoEthdev.
[[nodiscard]] DeviceState device_state(std::uint16_t ethdev) noexcept;
void set_device_state(std::uint16_t ethdev, DeviceState state) noexcept;
// Sets the device's state to `fault`, unless its current state is more severe.
void report_device_fault(std::uint16_t ethdev, DeviceState fault) noexcept;
// Atomically changes the state from `from` to `to`. Returns false if the state is not `from`, so
// that a concurrent change, such as to `gone`, is not overwritten.
bool change_device_state(std::uint16_t ethdev, DeviceState from, DeviceState to) noexcept;

}  // namespace posthaste::dataplane
