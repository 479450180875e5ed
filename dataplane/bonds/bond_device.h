// SPDX-License-Identifier: BSD-3-Clause
// BondDevice: the ethdev port of DPDK's bonding driver. It knows the bonded devices (members) only
// by their ethdev port numbers.
//
// add() and remove() may wait for a member's driver. One thread at a time calls them. The control
// thread may call status_of() meanwhile, and lcores may use the bond.
#pragma once

#include <atomic>
#include <cstdint>
#include <expected>
#include <string>

#include "dataplane/bonds/member_state.h"
#include "dataplane/bonds/queue_hooks.h"
#include "dataplane/ports/port.h"

namespace posthaste::dataplane {

// The header fields that an LACP bond hashes to select a member for a frame.
enum class BondHash : std::uint8_t { macs, macs_and_addresses, addresses_and_ports };

struct BondSettings {
    bool lacp = true;  // false: active-backup
    bool fast_rate = true;
    BondHash hash = BondHash::addresses_and_ports;
};

class BondDevice {
  public:
    using Done = std::expected<void, std::string>;

    explicit BondDevice(const BondSettings& settings) : settings_(settings) {}

    // Stops the members, but does not close them.
    ~BondDevice();
    BondDevice(const BondDevice&) = delete;
    BondDevice& operator=(const BondDevice&) = delete;

    // Call create(), add() for each member, and start(), in this order.
    [[nodiscard]] Done create(const PortOptions& options, const Port& model);
    // Configures the bond and all its members with the settings of `model`, and starts them.
    [[nodiscard]] Done start(const PortOptions& options, const Port& model);

    // The member must be stopped. A running bond configures and starts it.
    [[nodiscard]] Done add(std::uint16_t member);
    // The member keeps running, since lcores may use it until the next RCU grace period.
    void remove(std::uint16_t member);
    // In active-backup mode, makes `member` the active member whenever it has a link.
    // The driver cannot revoke a preference, only replace it. remove() replaces it too.
    void prefer(std::uint16_t member) noexcept;

    // The member that prefer() has named since the last removal, or kNoEthdev.
    [[nodiscard]] std::uint16_t preferred() const noexcept { return preferred_; }

    // `member` must have been added.
    [[nodiscard]] MemberStatus status_of(std::uint16_t member) const noexcept;

    [[nodiscard]] std::uint16_t ethdev() const noexcept { return ethdev_; }

    [[nodiscard]] const BondSettings& settings() const noexcept { return settings_; }

  private:
    [[nodiscard]] Done set_up_lacp() const;
    [[nodiscard]] Done configure(const PortOptions& options, const Port& model) const;
    [[nodiscard]] bool has_link(std::uint16_t member) const noexcept;

    const BondSettings settings_;
    std::string name_;
    std::uint16_t ethdev_ = kNoEthdev;
    std::uint16_t preferred_ = kNoEthdev;
    std::atomic<std::uint64_t> members_{0};  // bitmask of ethdev port numbers; read by lcores
    QueueHooks hooks_;
};

}  // namespace posthaste::dataplane
