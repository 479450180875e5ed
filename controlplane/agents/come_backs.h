// SPDX-License-Identifier: BSD-3-Clause
// ComeBacks: the times at which agents should repeat the requests that the control thread has
// refused. Each tenant on a port has its own schedules. Control thread only.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "controlplane/agents/retry_rate.h"
#include "routing/base/retry_schedule.h"
#include "routing/rib/rib.h"

namespace posthaste::controlplane {

class ComeBacks {
  public:
    // It must outlive the object.
    explicit ComeBacks(routing::Rib& rib) : rib_(rib) {}

    // The wait in milliseconds; nullopt: time does not mend the refusal, or no time is left. While
    // the router is only behind, no lease of the port ends. A full table needs leases to end.
    [[nodiscard]] std::optional<std::uint32_t> wait_after(const routing::RibError& refusal,
                                                          std::uint16_t port,
                                                          std::uint64_t tenant,
                                                          std::uint64_t now_ms) {
        constexpr std::uint32_t kFullWaitMs = 450;
        constexpr std::uint32_t kFullPerSecond = 300;  // below the default rate of errors
        Schedules& own = schedules_[{port, tenant}];
        const auto now = static_cast<std::uint32_t>(now_ms);
        if (refusal.postponed == routing::Postponed::by_backlog) {
            rate_.note_backlog();
        }
        if (refusal.postponed != routing::Postponed::no) {
            const auto wait_ms = own.behind.take(now, rate_.per_second());
            rib_.hold_leases(port, now_ms + own.behind.wait_ms());
            return wait_ms;
        }
        const auto wait_ms = refusal.code == routing::ErrorCode::overloaded
                                 ? own.full.take(now, kFullPerSecond)
                                 : std::nullopt;
        return wait_ms ? std::optional(kFullWaitMs + *wait_ms) : std::nullopt;
    }

    [[nodiscard]] RetryRate& rate() noexcept { return rate_; }

  private:
    struct Schedules {
        routing::RetrySchedule behind;
        routing::RetrySchedule full;
    };

    routing::Rib& rib_;
    RetryRate rate_;
    std::map<std::pair<std::uint16_t, std::uint64_t>, Schedules> schedules_;
};

}  // namespace posthaste::controlplane
