// SPDX-License-Identifier: BSD-3-Clause
// StageTimer: measures how many cycles each stage takes for one burst. It reads the TSC only if the
// burst is sampled. It also tells a trace that a stage has ended.
#pragma once

#include <rte_cycles.h>

#include <array>
#include <cstdint>

#include "dataplane/burst/counters.h"

namespace posthaste::dataplane {

class StageObserver {
  public:
    virtual void after(Stage stage) noexcept = 0;

  protected:
    ~StageObserver() = default;
};

class StageTimer {
  public:
    using Cells = std::array<StageCounters, kStageCount>;

    StageTimer(Cells& cells, bool sampled) noexcept
        : cells_(cells), last_tsc_(sampled ? rte_rdtsc() : 0), active_(sampled) {}

    // Null: no observer.
    void set_observer(StageObserver* observer) noexcept {
        observer_ = observer;
        active_ = observer != nullptr || last_tsc_ != 0;
    }

    // Adds the time since the last call to stage `ended`.
    void lap(Stage ended, unsigned frames) noexcept {
        if (!active_) [[likely]] {
            return;
        }
        if (observer_ != nullptr) [[unlikely]] {
            observer_->after(ended);
        }
        if (last_tsc_ == 0) {
            return;
        }
        const std::uint64_t tsc = rte_rdtsc();
        StageCounters& cell = cells_[static_cast<std::size_t>(ended)];
        cell.calls.add(1);
        cell.frames.add(frames);
        cell.cycles.add(tsc - last_tsc_);
        last_tsc_ = tsc;
    }

  private:
    Cells& cells_;
    std::uint64_t last_tsc_;  // 0: not sampled
    StageObserver* observer_ = nullptr;
    bool active_;  // sampled or observed
};

}  // namespace posthaste::dataplane
