// SPDX-License-Identifier: BSD-3-Clause
// ScanTimer: measures scan times for `policy test`. Control thread only.
//
// Each rule must be compiled separately, so the work runs on a thread of its own, which starts with
// the first command. It neither waits for a reload nor delays one.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "controlplane/command/streaming_reply.h"
#include "controlplane/process/builder.h"
#include "routing/policy/policy_set.h"

namespace posthaste::controlplane {

class ScanTimer {
  public:
    // Replies with `answer` and these keys: {scan_ns: for all policies|null, rules, timed_rules,
    // costliest: [{policy, rule, where, scan_ns}]}. Nothing is timed if `set` is null, if Hyperscan
    // fails, or if too many commands are waiting.
    [[nodiscard]] Reply add_times(Json answer,
                                  std::shared_ptr<const routing::PolicySet> set,
                                  std::vector<std::uint8_t> payload);

    // Call it once per cycle.
    void collect();

    [[nodiscard]] bool is_busy() const noexcept { return thread_ && thread_->pending() > 0; }

  private:
    [[nodiscard]] bool start_thread();

    std::optional<Builder> thread_;
};

}  // namespace posthaste::controlplane
