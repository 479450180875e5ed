// SPDX-License-Identifier: BSD-3-Clause
// ControlCalls: lets one other thread run a function on the control thread and wait for its result.
// The control thread never waits.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <future>
#include <optional>

#include "controlplane/command/outcome.h"

namespace posthaste::controlplane {

class ControlCalls {
  public:
    // `wake` wakes the control thread.
    explicit ControlCalls(std::function<void()> wake,
                          std::chrono::milliseconds patience = std::chrono::seconds(2))
        : wake_(std::move(wake)), patience_(patience) {}

    // The other thread. nullopt: the control thread did not answer in time. `function` may then
    // still run later; until it has, further calls fail at once.
    [[nodiscard]] std::optional<Outcome> call(std::function<Outcome()> function);

    // The control thread.
    [[nodiscard]] bool is_pending() const noexcept { return pending_; }

    void serve();
    // Serves a call that waits. Later ones fail at once.
    void close();

  private:
    std::function<void()> wake_;
    std::chrono::milliseconds patience_;
    std::packaged_task<Outcome()> task_;  // belongs to the control thread while `pending_`
    std::atomic<bool> pending_ = false;
    std::atomic<bool> closed_ = false;
};

}  // namespace posthaste::controlplane
