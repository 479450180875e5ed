// SPDX-License-Identifier: BSD-3-Clause
// StallRecovery: applies the StallPolicy to each NIC and bond. It requests repairs, steers messages
// to other fabric ports, and probes stalled queues until they work again. Control thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "controlplane/service/repair_escalation.h"
#include "controlplane/service/stall_policy.h"

namespace posthaste::controlplane {

class FrameIo;
class PathsModule;
class Ports;
class Workers;

class StallRecovery {
  public:
    struct Parts {
        const Ports& ports;
        const Workers& workers;
        FrameIo& io;
        PathsModule& paths;
    };

    // A bit for each port.
    struct PortBits {
        std::uint32_t suspect = 0;  // degraded, or stalled for a short time so far
        std::uint32_t hung = 0;     // in the last second
        std::uint32_t degraded = 0;
        std::uint32_t unrepaired = 0;
    };

    explicit StallRecovery(const Parts& parts) : parts_(parts) {}

    // Call it once per second.
    void poll();

    [[nodiscard]] const PortBits& ports() const noexcept { return bits_; }

  private:
    struct Queue {
        QueueProgress progress;
        bool is_probed = false;
    };

    struct LacpMember {
        StallPolicy policy;
        std::uint64_t transmitted = 0;
        unsigned silent_s = 0;
    };

    struct Device {
        Device(std::uint64_t seed, std::size_t workers, std::size_t nics)
            : policy(seed), escalation(nics), queues(workers) {}

        StallPolicy policy;
        RepairEscalation escalation;
        std::vector<Queue> queues;  // by worker
        std::vector<LacpMember> members;
        std::uint64_t pause_frames = 0;
        std::size_t next_member = 0;
        unsigned down_s = 0;
    };

    // `owner` is the port that has the device in its section.
    void watch(std::size_t owner, Device& device);
    // True if a member hangs.
    [[nodiscard]] bool watch_lacp_members(std::size_t owner, Device& device) const;
    void readmit_members(std::size_t owner, Device& device) const;
    [[nodiscard]] QueueProgress::Totals totals_of(std::size_t owner, std::size_t worker) const;
    void probe(std::size_t owner, Device& device);
    void repair(std::size_t owner, Device& device) const;

    Parts parts_;
    std::map<std::size_t, Device> devices_;  // by owner
    PortBits bits_;
};

}  // namespace posthaste::controlplane
