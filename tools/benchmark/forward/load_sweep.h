// SPDX-License-Identifier: BSD-3-Clause
// Zero-loss throughput by binary search, in the manner of RFC 2544, and latency by offered load.
// All subjects take their trials in turn, with the same arrival times. Needs no EAL.
#pragma once

#include <functional>
#include <string>
#include <tl/expected.hpp>
#include <vector>

#include "tools/benchmark/common/report.h"
#include "tools/benchmark/forward/nic_trial.h"

namespace posthaste::tools {

// One build of the worker, with one ring size and one pause.
struct SweepSubject {
    bool is_reference = false;  // if so, it follows the subject that it is compared with
    unsigned rx_ring = 0;
    unsigned pause_us = 0;
    std::function<tl::expected<NicResult, std::string>(const NicTrial&)> run;
};

struct SweepOptions {
    unsigned repetitions = 1;
    double trial_ms = 0;
    double frame_ns = 0;  // as in NicTrial
    bool with_latency = true;
    double goal_to_reference = 0;  // 0: none
};

// Adds the results to the report, as text and as the JSON key "nic_model". Fails if a trial does
// not account for every frame.
[[nodiscard]] tl::expected<void, std::string> sweep_loads(const std::vector<SweepSubject>& subjects,
                                                          const SweepOptions& options,
                                                          Report& report);

}  // namespace posthaste::tools
