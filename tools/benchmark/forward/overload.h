// SPDX-License-Identifier: BSD-3-Clause
// Measures a worker that is offered twice the frames that it can take.
#pragma once

#include <array>
#include <cstdint>
#include <vector>

#include "tools/benchmark/common/report.h"
#include "tools/benchmark/forward/rig.h"
#include "tools/benchmark/forward/scenario.h"

namespace posthaste::tools {

inline constexpr const char* kPeakKey = "priorities";
inline constexpr const char* kOverloadKey = "overload";
inline constexpr const char* kOnePriorityKey = "overload_one_priority";

// The frames of `base` from the modelled NIC; if `mixed`, with low, normal and high priority. In
// the first scenario the ring is always full, and nothing is shed. The second has twice that load.
// If `mixed`, a third has that load with one priority. The rest are controls for loss_trials.h.
[[nodiscard]] std::vector<Scenario> overload_scenarios(const Scenario& base, bool mixed);

class OverloadRun {
  public:
    // `first`: the place of overload_scenarios() among those of the rig.
    // `frame_ns`: an estimate of the worker's time per frame.
    OverloadRun(Rig& rig, std::size_t first, double seconds, double frame_ns, bool mixed) noexcept
        : rig_(rig), first_(first), seconds_(seconds), frame_ns_(frame_ns), mixed_(mixed) {}

    // One repetition each; nanoseconds per delivered frame. The last two offer twice the rate of
    // the last highest().
    [[nodiscard]] double highest();
    [[nodiscard]] double overloaded();
    [[nodiscard]] double overloaded_with_one_priority();  // only if `mixed`

    // The fate of the offered frames.
    void add_results(Report& report) const;

  private:
    // `load`: relative to the highest rate.
    NicResult flood(std::size_t scenario, double load);

    Rig& rig_;
    std::size_t first_;
    double seconds_;
    double frame_ns_;  // at the highest rate
    bool mixed_;
    std::vector<double> offered_;  // frames, for each repetition
    // Shares of the offered frames, for each repetition.
    std::array<std::vector<double>, 3> delivered_;  // low, normal, high
    std::vector<double> missed_;
};

}  // namespace posthaste::tools
