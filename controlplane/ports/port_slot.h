// SPDX-License-Identifier: BSD-3-Clause
// PortSlot: one port of the running router, and the device behind it. Control thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "controlplane/config/config.h"
#include "controlplane/ports/checksum_alarm.h"
#include "controlplane/ports/tx_alarm.h"
#include "dataplane/ports/port.h"
#include "dataplane/ports/reconnect.h"

namespace posthaste::dataplane {
class Bond;
}

namespace posthaste::controlplane {

// The VLAN ports of one device have the same `device` and `bond`, and go up and down together.
struct PortSlot {
    // Shared with the thread that resets the device. Of a bond: Bond::model(), which tells only its
    // MAC address, driver and queues.
    std::shared_ptr<dataplane::Port> device;
    dataplane::Bond* bond = nullptr;
    std::size_t owner = 0;                         // the port that has the device in its section
    dataplane::Reconnect reconnect{false, false};  // only that of the owner runs
    bool up = false;                               // as in the ForwardingState, or in the next one
    std::uint16_t mtu = 0;                         // the same
    std::optional<std::uint64_t> pause_token;      // after this grace period no lcore uses the port
    bool was_restarted = false;                    // since the port was last up
    PortConfig applied;                            // the settings that device and observers have
    ChecksumAlarm checksums;
    std::vector<TxAlarm> tx_alarms;  // by worker
    std::optional<dataplane::PeerQueues> peer_queues;

    [[nodiscard]] std::uint16_t ethdev() const noexcept;
    // Of a bond: a member carries frames.
    [[nodiscard]] bool has_link() const noexcept;
    [[nodiscard]] std::optional<std::uint32_t> link_mbps() const noexcept;
    // The largest IP packet that passes now.
    [[nodiscard]] std::uint16_t link_mtu() const noexcept;
    // Of the whole device, with all its VLANs.
    [[nodiscard]] dataplane::PortStats device_stats() const noexcept;

    // The same, but only once for each device, so that sums over ports are right.
    [[nodiscard]] dataplane::PortStats own_stats() const noexcept {
        return applied.parent.empty() ? device_stats() : dataplane::PortStats{};
    }
};

}  // namespace posthaste::controlplane
