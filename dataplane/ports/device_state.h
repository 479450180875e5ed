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

enum class DeviceState : std::uint8_t {
    works,
    recovering,   // the driver repairs the device itself; no traffic, and no call to the driver
    needs_reset,  // no traffic until rte_eth_dev_reset()
    replaced,  // its kernel interface was deleted and made again; no traffic until it is reopened
    gone,      // removed, or beyond repair
};

// True if the device works again only after Port::reset(), if at all.
[[nodiscard]] constexpr bool is_broken(DeviceState state) noexcept {
    return state != DeviceState::works && state != DeviceState::recovering;
}

// Registers for the driver's reports. Call it once for each device, after probing.
void watch_device(std::uint16_t ethdev) noexcept;
// Call it before the device is closed.
void unwatch_device(std::uint16_t ethdev) noexcept;

// Returns `works` for kNoEthdev.
[[nodiscard]] DeviceState device_state(std::uint16_t ethdev) noexcept;
void set_device_state(std::uint16_t ethdev, DeviceState state) noexcept;
// Does nothing if the state is not `from`: a removed device stays `gone`.
void change_device_state(std::uint16_t ethdev, DeviceState from, DeviceState to) noexcept;

}  // namespace posthaste::dataplane
