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

// Message for the operator about a device in the state `abandoned`.
inline constexpr const char* kAbandonedAdvice =
    "its driver cannot retry a failed reset; restart the router, and power-cycle the host if the "
    "NIC still fails";

// True if the device is waiting for Port::reset().
[[nodiscard]] constexpr bool is_broken(DeviceState state) noexcept {
    return state != DeviceState::works && state != DeviceState::recovering &&
           state != DeviceState::abandoned;
}

// Registers callbacks for the driver's reset, removal and recovery events, which update
// device_state(). Call it once for each device, after probing.
void watch_device(std::uint16_t ethdev) noexcept;
// Undoes watch_device(). Call it before the device is closed.
void unwatch_device(std::uint16_t ethdev) noexcept;

// True if watch_device() is in effect for the device, or its state is `abandoned`. Only the
// device's Port may then call the driver.
[[nodiscard]] bool is_device_claimed(std::uint16_t ethdev) noexcept;
// Whether any device is in the state `abandoned`. If so, rte_eal_cleanup() could crash, because it
// closes all devices.
[[nodiscard]] bool has_abandoned_device() noexcept;

// Returns `works` for kNoEthdev.
[[nodiscard]] DeviceState device_state(std::uint16_t ethdev) noexcept;
void set_device_state(std::uint16_t ethdev, DeviceState state) noexcept;
// Atomically changes the state from `from` to `to`. Returns false if the state is not `from`, so
// that a concurrent change, such as to `gone`, is not overwritten.
bool change_device_state(std::uint16_t ethdev, DeviceState from, DeviceState to) noexcept;

}  // namespace posthaste::dataplane
