// SPDX-License-Identifier: BSD-3-Clause
// Cable: the two ports and the network between them, as the checks see them. DeviceCable has real
// devices; tests have a model.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "controlplane/selftest/probe.h"
#include "routing/frame/frame.h"

namespace posthaste::controlplane::selftest {

inline constexpr routing::IpAddress kVrrpGroup = {{224, 0, 0, 18}, routing::Family::ipv4};

struct CableEnd {
    std::string name;  // of the port
    routing::Mac mac;
    std::uint16_t rx_queues = 1;
    std::uint16_t filled_queues = 1;  // the first ones; the device cannot use more
    std::uint16_t tx_queues = 1;
    bool checks_checksums = false;  // the router relies on the device's verdict
    // Received beside `mac`, as for a shared address. Both ends have the same. nullopt: none.
    std::optional<routing::Mac> second_mac;
};

struct Link {
    bool up = false;
    std::uint32_t megabits = 0;             // 0: unknown
    std::vector<std::string> idle_members;  // of a bond: a sentence for each one that is not usable
    std::vector<std::string> standby_members;  // of a bond: their names
};

// What became of a probe. The last four fields describe its first copy.
struct Fate {
    bool refused = false;  // the transmit queue did not take it
    unsigned copies = 0;
    bool intact = false;
    std::uint16_t vlan = 0;
    std::uint16_t rx_queue = 0;
    routing::ChecksumHint hint = routing::ChecksumHint::unknown;
};

struct Flood {
    std::uint64_t sent = 0;
    std::uint64_t received = 0;
    std::uint64_t missed = 0;  // by the receiver's counter

    [[nodiscard]] std::uint64_t lost() const { return sent > received ? sent - received : 0; }
};

class Cable {
  public:
    virtual ~Cable() = default;

    [[nodiscard]] virtual const CableEnd& end(Side side) const = 0;
    [[nodiscard]] virtual Link link(Side side) = 0;
    // Sends the probes so slowly that no queue overflows. Returns a fate for each.
    [[nodiscard]] virtual std::vector<Fate> exchange(Side from, std::span<const Probe> probes) = 0;
    // Sends an MLD report for the solicited-node group of the address, as the router does.
    virtual void join(Side side, std::uint16_t vlan, const routing::IpAddress& address) = 0;
    // Sends more copies of the probe than the receiver has room for, before it reads any.
    [[nodiscard]] virtual Flood overflow(Side from, const Probe& probe) = 0;
    // Sends the probes in turn for this time, on all transmit queues. A rate of 0 has no limit.
    [[nodiscard]] virtual Flood load(Side from,
                                     std::span<const Probe> probes,
                                     std::uint64_t frames_per_second,
                                     std::uint32_t ms) = 0;
    [[nodiscard]] virtual std::uint64_t now_ms() = 0;
    // Lets time pass, and keeps the devices alive.
    virtual void pause(std::uint32_t ms) = 0;
};

}  // namespace posthaste::controlplane::selftest
