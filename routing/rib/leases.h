// SPDX-License-Identifier: BSD-3-Clause
// Leases: when the sessions of registered agents end. Control thread only.
//
// Workers record heartbeats elsewhere. A record takes them into account when its deadline is
// reached, so a heartbeat costs this thread nothing.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "routing/base/timing_wheel.h"
#include "routing/rib/records.h"

namespace posthaste::routing {

class Leases {
  public:
    static constexpr std::uint64_t kHeldMaxMs = 600'000;

    // `lease_ms`: as granted. Only registered agents have a lease.
    void start(AgentRecord& record, std::uint32_t lease_ms, std::uint64_t now_ms);

    void remove(AgentRecord& record) noexcept { wheel_.remove(record); }

    // Restarts all leases, because agents could not renew them while this router was down. O(1).
    void restart(std::uint64_t now_ms) noexcept { from_ms_ = now_ms; }

    // The router has turned requests of the port away, and the last come back at that time. The
    // port's leases begin anew then, but at most kHeldMaxMs after their agent was heard.
    void hold(std::uint16_t port, std::uint64_t until_ms);

    // As TimingWheel::next_due(). The caller must renew() or remove the record.
    [[nodiscard]] AgentRecord* next_due(std::uint64_t now_ms, std::size_t& moves) noexcept {
        return wheel_.next_due(now_ms, moves);
    }

    // `slot_ms`: the last heartbeat, as workers have recorded it. False: the lease has ended.
    [[nodiscard]] bool renew(AgentRecord& record,
                             std::uint64_t now_ms,
                             std::optional<std::uint32_t> slot_ms);

    [[nodiscard]] std::optional<std::uint64_t> earliest_ms() const noexcept {
        return wheel_.earliest_ms();
    }

    static void read_heartbeat(AgentRecord& record,
                               std::uint64_t now_ms,
                               std::optional<std::uint32_t> slot_ms);
    // A heartbeat of the session, at a time modulo 2^32.
    static void note_heard(AgentRecord& session, std::uint32_t slot_ms) noexcept;

  private:
    TimingWheel<AgentRecord, &AgentRecord::due> wheel_;
    std::uint64_t from_ms_ = 0;                 // start of all leases that began earlier
    std::vector<std::uint64_t> held_until_ms_;  // by port
};

}  // namespace posthaste::routing
