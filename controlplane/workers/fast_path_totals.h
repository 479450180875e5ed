// SPDX-License-Identifier: BSD-3-Clause
// FastPathTotals: what the fast path has taken of one port's frames, over all workers.
#pragma once

#include <array>
#include <cstdint>
#include <optional>

#include "dataplane/burst/counters.h"

namespace posthaste::controlplane {

struct FastPathTotals {
    std::uint64_t taken = 0;
    std::array<std::uint64_t, dataplane::kSlowReasonCount> left{};  // by reason

    // Adds the counters of a worker. `read` gives the value of each.
    template <typename Read>
    void add(const dataplane::FastPathCounters& counters, const Read& read) {
        taken += read(counters.taken);
        for (std::size_t reason = 0; reason < left.size(); ++reason) {
            left[reason] += read(counters.left[reason]);
        }
    }

    // Valid messages and heartbeats, whichever way they took.
    [[nodiscard]] std::uint64_t messages() const {
        std::uint64_t all = taken;
        for (std::size_t reason = 0; reason < left.size(); ++reason) {
            all += counts_for_share(static_cast<dataplane::SlowReason>(reason)) ? left[reason] : 0;
        }
        return all;
    }

    // From 0 to 1; nullopt if there were no messages.
    [[nodiscard]] std::optional<double> share() const {
        return messages() == 0
                   ? std::nullopt
                   : std::optional(static_cast<double>(taken) / static_cast<double>(messages()));
    }
};

}  // namespace posthaste::controlplane
