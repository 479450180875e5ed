// SPDX-License-Identifier: BSD-3-Clause
// One trial on the modelled NIC: its parameters and its result. Both have a text form, so that
// forward-worker can run trials for another build.
#pragma once

#include <cstdint>
#include <istream>
#include <ostream>

namespace posthaste::tools {

inline constexpr double kPausePeriodNs = 10e6;

struct NicTrial {
    double load = 0;       // offered, in Mframes/s; above 0
    double length_ns = 0;  // frames arrive for this long
    double pause_ns = 0;   // the worker pauses in the middle of every kPausePeriodNs
    double frame_ns = 0;   // a saturated worker's time per frame, which scales the model to the CPU
    std::uint64_t seed = 0;
    // Frames arrive at a fixed rate, and no step counts as an interruption, since shedding a large
    // backlog can take as long as one. Not part of the text form.
    bool is_flood = false;
};

struct NicResult {
    std::uint64_t offered = 0;  // the sum of the next three
    std::uint64_t delivered = 0;
    std::uint64_t missed = 0;  // arrived at a full ring
    std::uint64_t shed = 0;
    double elapsed_ns = 0;      // the trial's length, plus the time to drain the queues
    double interrupted_ns = 0;  // not part of elapsed_ns
    double median_us = 0;       // latency of the delivered frames
    double p99_us = 0;
    double mean_burst = 0;

    [[nodiscard]] double loss() const noexcept {
        return offered == 0 ? 0 : 1 - static_cast<double>(delivered) / static_cast<double>(offered);
    }

    // In Mframes/s.
    [[nodiscard]] double throughput() const noexcept {
        return 1e3 * static_cast<double>(delivered) / elapsed_ns;
    }
};

inline std::ostream& operator<<(std::ostream& out, const NicTrial& trial) {
    return out << trial.load << ' ' << trial.length_ns << ' ' << trial.pause_ns << ' '
               << trial.frame_ns << ' ' << trial.seed;
}

inline std::istream& operator>>(std::istream& in, NicTrial& trial) {
    return in >> trial.load >> trial.length_ns >> trial.pause_ns >> trial.frame_ns >> trial.seed;
}

inline std::ostream& operator<<(std::ostream& out, const NicResult& result) {
    return out << result.offered << ' ' << result.delivered << ' ' << result.missed << ' '
               << result.shed << ' ' << result.elapsed_ns << ' ' << result.interrupted_ns << ' '
               << result.median_us << ' ' << result.p99_us << ' ' << result.mean_burst;
}

inline std::istream& operator>>(std::istream& in, NicResult& result) {
    return in >> result.offered >> result.delivered >> result.missed >> result.shed >>
           result.elapsed_ns >> result.interrupted_ns >> result.median_us >> result.p99_us >>
           result.mean_burst;
}

}  // namespace posthaste::tools
