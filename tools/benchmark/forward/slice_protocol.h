// SPDX-License-Identifier: BSD-3-Clause
// How posthaste-bench runs a row in another process. The process prints kSlicePrompt, and sleeps
// until it reads the line "run SECONDS". It warms up, forwards for that time, and prints
// kSliceAnswer with the nanoseconds per frame. On a failure it prints the reason and ends. It also
// ends with its input.
#pragma once

namespace posthaste::tools {

inline constexpr const char* kSlicePrompt = "slice> ";
inline constexpr const char* kSliceAnswer = "ns:";
// Only from forward-worker.
inline constexpr const char* kRingAnswer = "ring:";
inline constexpr const char* kTrialAnswer = "trial:";
// Follows the ring size. Builds up to release 1.2.0 print none, and lack the later scenarios.
inline constexpr unsigned kWorkerRevision = 2;

// Other rows have used the processor's caches. So before each slice, a row runs untimed for this
// share of the slice's length.
inline constexpr double kWarmUpShare = 0.5;

}  // namespace posthaste::tools
