// SPDX-License-Identifier: BSD-3-Clause
// DeviceState: what the driver reports about a running device: it works, recovers, needs a reset,
// or was removed.
//
// Drivers report this from their own threads at any time. iavf, ixgbevf and ena ask for resets;
// mlx5 and bnxt report removals; bnxt reports its recovery. A report only sets a flag, which the
// control thread reads. See "NIC Reset API" in DPDK's programmer's guide.
#pragma once

#include <cstdint>

namespace posthaste::dataplane {

// In order of severity.
enum class DeviceState : std::uint8_t {
    works,
    needs_restart,  // a queue hangs; no traffic until the device is stopped and started
    recovering,     // the driver repairs the device itself; no traffic or calls to the driver
    needs_reset,    // no traffic until rte_eth_dev_reset()
    replaced,       // its kernel interface was recreated; no traffic until it is reopened
    gone,           // removed, or beyond repair
    abandoned,      // a reset failed, and any further call to the driver could crash the process
};

// What the operator is told about an abandoned device.
inline constexpr const char* kAbandonedAdvice =
    "its driver cannot retry a failed reset; restart the router, and power-cycle the host if the "
    "NIC still fails";

// True if the device is waiting for Port::reset().
[[nodiscard]] constexpr bool is_broken(DeviceState state) noexcept {
    return state != DeviceState::works && state != DeviceState::recovering &&
           state != DeviceState::abandoned;
}

// Registers for the driver's reports. Call it once for each device, after probing.
void watch_device(std::uint16_t ethdev) noexcept;
// Call it before the device is closed.
void unwatch_device(std::uint16_t ethdev) noexcept;

// True if the device is watched or abandoned, so that only its Port may call the driver.
[[nodiscard]] bool is_device_claimed(std::uint16_t ethdev) noexcept;
// If true, rte_eal_cleanup() is unsafe, because it closes all devices.
[[nodiscard]] bool has_abandoned_device() noexcept;

// Returns `works` for kNoEthdev.
[[nodiscard]] DeviceState device_state(std::uint16_t ethdev) noexcept;
void set_device_state(std::uint16_t ethdev, DeviceState state) noexcept;
// Does nothing and returns false if the state is not `from`: a removed device stays `gone`.
bool change_device_state(std::uint16_t ethdev, DeviceState from, DeviceState to) noexcept;

}  // namespace posthaste::dataplane
