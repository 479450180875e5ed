// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/ports/device_state.h"

#include <rte_ethdev.h>

#include <algorithm>
#include <array>
#include <atomic>

namespace posthaste::dataplane {

namespace {

// Indexed by ethdev port number. Static, since a driver may report an event while its Port is being
// closed.
std::array<std::atomic<DeviceState>, RTE_MAX_ETHPORTS> states;
std::array<std::atomic<bool>, RTE_MAX_ETHPORTS> watched_devices;

// Drivers that reset their devices themselves (bnxt, hns3) report ERR_RECOVERING, and then the
// outcome. After RECOVERY_FAILED "the port should not be usable anymore" (rte_ethdev.h).
constexpr std::array kEvents = {RTE_ETH_EVENT_INTR_RESET,
                                RTE_ETH_EVENT_INTR_RMV,
                                RTE_ETH_EVENT_ERR_RECOVERING,
                                RTE_ETH_EVENT_RECOVERY_SUCCESS,
                                RTE_ETH_EVENT_RECOVERY_FAILED};

// Sets the device's state to `fault`, unless its current state is more severe.
void report_device_fault(std::uint16_t ethdev, DeviceState fault) {
    DeviceState state = states[ethdev].load();
    while (state < fault && !states[ethdev].compare_exchange_weak(state, fault)) {
    }
}

int on_event(std::uint16_t ethdev, rte_eth_event_type event, void* /*argument*/, void* /*result*/) {
    switch (event) {
        case RTE_ETH_EVENT_INTR_RESET:
            report_device_fault(ethdev, DeviceState::needs_reset);
            break;
        case RTE_ETH_EVENT_ERR_RECOVERING:
            report_device_fault(ethdev, DeviceState::recovering);
            break;
        case RTE_ETH_EVENT_RECOVERY_SUCCESS:
            change_device_state(ethdev, DeviceState::recovering, DeviceState::works);
            break;
        default:
            report_device_fault(ethdev, DeviceState::gone);
    }
    return 0;
}

}  // namespace

void watch_device(std::uint16_t ethdev) noexcept {
    set_device_state(ethdev, DeviceState::works);
    watched_devices[ethdev] = true;
    for (const rte_eth_event_type event : kEvents) {
        // Registration fails only if memory is exhausted. The device still works, but its faults go
        // unnoticed.
        (void)rte_eth_dev_callback_register(ethdev, event, on_event, nullptr);
    }
}

void unwatch_device(std::uint16_t ethdev) noexcept {
    watched_devices[ethdev] = false;
    for (const rte_eth_event_type event : kEvents) {
        (void)rte_eth_dev_callback_unregister(ethdev, event, on_event, nullptr);
    }
}

bool is_device_claimed(std::uint16_t ethdev) noexcept {
    return watched_devices[ethdev] || device_state(ethdev) == DeviceState::abandoned;
}

bool has_abandoned_device() noexcept {
    return std::ranges::any_of(states,
                               [](const auto& state) { return state == DeviceState::abandoned; });
}

DeviceState device_state(std::uint16_t ethdev) noexcept {
    return ethdev < states.size() ? states[ethdev].load() : DeviceState::works;
}

void set_device_state(std::uint16_t ethdev, DeviceState state) noexcept {
    states[ethdev].store(state);
}

bool change_device_state(std::uint16_t ethdev, DeviceState from, DeviceState to) noexcept {
    return ethdev < states.size() && states[ethdev].compare_exchange_strong(from, to);
}

}  // namespace posthaste::dataplane
