// SPDX-License-Identifier: BSD-3-Clause
// One trial on the modelled NIC: its parameters and its result. Both have a text form, so that
// forward-worker can run trials for another build.
#pragma once

#include <array>
#include <cstdint>
#include <format>
#include <istream>
#include <ostream>
#include <string>

namespace posthaste::tools {

inline constexpr double kPausePeriodNs = 10e6;

struct PriorityPart {
    const char* name;
    std::uint8_t priority;
    unsigned tenths;  // of the offered frames, if priorities are mixed
};

// At twice the peak load, more than the low ones must go, so normal ones are shed, too.
inline constexpr std::array<PriorityPart, 3> kPriorityParts = {
    {{"low", 1, 3}, {"normal", 5, 6}, {"high", 8, 1}}};

struct NicTrial {
    double load = 0;       // offered, in Mframes/s; above 0
    double length_ns = 0;  // frames arrive for this long
    double pause_ns = 0;   // the worker pauses in the middle of every kPausePeriodNs
    double frame_ns = 0;   // a saturated worker's time per frame, which scales the model to the CPU
    std::uint64_t seed = 0;
    // Frames arrive at a fixed rate, and no step counts as an interruption, since shedding a large
    // backlog can take as long as one. Not part of the text form.
    bool is_flood = false;
    // Whether rte_eth_rx_descriptor_status() works. If not, the text form ends in "no_status".
    bool has_descriptor_status = true;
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
    // Of the offered frames of each of kPriorityParts. Optional in the text form.
    std::array<double, 3> delivered_shares{};

    [[nodiscard]] double loss() const noexcept {
        return offered == 0 ? 0 : 1 - static_cast<double>(delivered) / static_cast<double>(offered);
    }

    // In Mframes/s.
    [[nodiscard]] double throughput() const noexcept {
        return 1e3 * static_cast<double>(delivered) / elapsed_ns;
    }
};

[[nodiscard]] inline std::string to_text(const NicTrial& trial) {
    return std::format("{:g} {:g} {:g} {:g} {}{}",
                       trial.load,
                       trial.length_ns,
                       trial.pause_ns,
                       trial.frame_ns,
                       trial.seed,
                       trial.has_descriptor_status ? "" : " no_status");
}

inline std::istream& operator>>(std::istream& in, NicTrial& trial) {
    in >> trial.load >> trial.length_ns >> trial.pause_ns >> trial.frame_ns >> trial.seed;
    if (std::string word;
        in.good() && in.peek() == ' ' && in.ignore().peek() == 'n' && in >> word) {
        trial.has_descriptor_status = word != "no_status";
    }
    return in;
}

inline std::ostream& operator<<(std::ostream& out, const NicResult& result) {
    out << result.offered << ' ' << result.delivered << ' ' << result.missed << ' ' << result.shed
        << ' ' << result.elapsed_ns << ' ' << result.interrupted_ns << ' ' << result.median_us
        << ' ' << result.p99_us << ' ' << result.mean_burst;
    if (const auto [low, normal, high] = result.delivered_shares; low + normal + high > 0) {
        out << ' ' << low << ' ' << normal << ' ' << high;
    }
    return out;
}

inline std::istream& operator>>(std::istream& in, NicResult& result) {
    in >> result.offered >> result.delivered >> result.missed >> result.shed >> result.elapsed_ns >>
        result.interrupted_ns >> result.median_us >> result.p99_us >> result.mean_burst;
    if (auto& [low, normal, high] = result.delivered_shares; in.good() && in.peek() == ' ') {
        in >> low >> normal >> high;
    }
    return in;
}

}  // namespace posthaste::tools
