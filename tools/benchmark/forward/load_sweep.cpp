// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/forward/load_sweep.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdio>
#include <format>

#include "tools/benchmark/forward/nic_timing.h"

namespace posthaste::tools {

namespace {

constexpr unsigned kSearchSteps = 8;
constexpr std::array<unsigned, 10> kLoadPercents = {1, 10, 25, 50, 70, 80, 90, 95, 100, 110};
constexpr std::array kModelOmissions = {
    "the driver, PCIe and the wire",
    "cache misses on received frames, and the cache footprint of a larger ring",
    "a full transmit ring",
    "long interruptions by the kernel or a hypervisor (short ones remain in the results)",
    "rare events, which the 60 s trials of RFC 2544 would catch"};

// Bisects between no load and the peak. Loads are shares of the peak.
struct ZeroLossSearch {
    double passed = 0;
    double failed = 1;
    // The throughput of the last trial without loss, including the time to drain the queues. The
    // offered load would flatter a large ring, which absorbs some overload during a short trial.
    double found = 0;

    [[nodiscard]] double load() const { return (passed + failed) / 2; }

    void record(const PacedResult& result) {
        if (result.delivered == result.offered) {
            passed = load();
            found = std::min(passed, result.throughput() / result.peak);
        } else {
            failed = load();
        }
    }
};

struct SweepSeries {
    const SweepSubject* subject = nullptr;
    ZeroLossSearch search;
    std::vector<double> peaks;             // by trial, in Mframes/s
    std::vector<double> zero_loss_shares;  // by repetition
    std::array<std::vector<NicResult>, kLoadPercents.size()> by_load;
    double elapsed_ns = 0;
    double interrupted_ns = 0;

    [[nodiscard]] double load_at(std::size_t step) const {
        return median(peaks) * kLoadPercents[step] / 100;
    }

    // By repetition, in Mframes/s at the median peak. A search can pass a load by luck. If the
    // latency sweep's median trial lost frames up to 1% above a result, its previous load counts.
    [[nodiscard]] std::vector<double> zero_loss() const {
        const auto is_lossy = [](const std::vector<NicResult>& trials) {
            const auto lossy = std::ranges::count_if(
                trials, [](const NicResult& trial) { return trial.loss() > 0; });
            return lossy > 0 && 2 * lossy >= std::ssize(trials);
        };
        const auto step =
            static_cast<std::size_t>(std::ranges::find_if(by_load, is_lossy) - by_load.begin());
        std::vector<double> rates = zero_loss_shares;
        for (double& rate : rates) {
            rate *= median(peaks);
            if (step < by_load.size() && 1.01 * rate >= load_at(step)) {
                rate = step == 0 ? 0 : load_at(step - 1);
            }
        }
        return rates;
    }
};

double to_thousandths(double value) {
    return std::round(value * 1e3) / 1e3;
}

class LoadSweep {
  public:
    LoadSweep(const std::vector<SweepSubject>& subjects, const SweepOptions& options)
        : options_(options) {
        for (const SweepSubject& subject : subjects) {
            series_.push_back({.subject = &subject});
        }
    }

    std::expected<void, std::string> find_zero_loss();
    std::expected<void, std::string> measure_latency();
    void add_results(Report& report) const;

  private:
    std::expected<PacedResult, std::string> run_trial(SweepSeries& series,
                                                      double share,
                                                      unsigned seed);
    nlohmann::ordered_json describe(const SweepSeries& series, std::string& text) const;
    nlohmann::ordered_json describe_load(const SweepSeries& series,
                                         std::size_t step,
                                         std::string& text) const;
    void add_ratio(Report& report) const;

    SweepOptions options_;
    std::vector<SweepSeries> series_;
};

std::expected<NicResult, std::string> run_checked(const TrialRunner& run, const NicTrial& trial) {
    auto result = run(trial);
    if (!result.has_value()) {
        return result;
    }
    const std::uint64_t accounted = result->delivered + result->missed + result->shed;
    if (accounted != result->offered) {
        return std::unexpected("the modelled NIC offered " + std::to_string(result->offered) +
                               " frames, but " + std::to_string(accounted) +
                               " were delivered, missed or shed");
    }
    return result;
}

std::expected<PacedResult, std::string> LoadSweep::run_trial(SweepSeries& series,
                                                             double share,
                                                             unsigned seed) {
    auto result = run_at_share_of_peak(*series.subject, options_, share, seed);
    if (!result.has_value()) {
        return result;
    }
    series.peaks.push_back(result->peak);
    series.elapsed_ns += result->elapsed_ns;
    series.interrupted_ns += result->interrupted_ns;
    return result;
}

std::expected<void, std::string> LoadSweep::find_zero_loss() {
    for (unsigned repetition = 1; repetition <= options_.repetitions; ++repetition) {
        for (SweepSeries& series : series_) {
            series.search = {};
        }
        for (unsigned step = 0; step < kSearchSteps; ++step) {
            for (SweepSeries& series : series_) {
                const auto result = run_trial(series, series.search.load(), repetition);
                if (!result.has_value()) {
                    return std::unexpected(result.error());
                }
                series.search.record(*result);
            }
        }
        for (SweepSeries& series : series_) {
            series.zero_loss_shares.push_back(series.search.found);
        }
        std::fprintf(
            stderr, "forward: zero-loss search %u of %u\n", repetition, options_.repetitions);
    }
    return {};
}

std::expected<void, std::string> LoadSweep::measure_latency() {
    for (unsigned repetition = 1; repetition <= options_.repetitions; ++repetition) {
        for (std::size_t step = 0; step < kLoadPercents.size(); ++step) {
            for (SweepSeries& series : series_) {
                const auto result = run_trial(series, kLoadPercents[step] / 100.0, repetition);
                if (!result.has_value()) {
                    return std::unexpected(result.error());
                }
                series.by_load[step].push_back(*result);
            }
        }
        std::fprintf(stderr, "forward: latency sweep %u of %u\n", repetition, options_.repetitions);
    }
    return {};
}

nlohmann::ordered_json LoadSweep::describe_load(const SweepSeries& series,
                                                std::size_t step,
                                                std::string& text) const {
    const std::vector<NicResult>& trials = series.by_load[step];
    const auto median_of = [&trials](auto member) {
        std::vector<double> values(trials.size());
        std::ranges::transform(trials, values.begin(), member);
        return median(values);
    };
    const auto sum_of = [&trials](std::uint64_t NicResult::*member) {
        std::uint64_t sum = 0;
        for (const NicResult& trial : trials) {
            sum += trial.*member;
        }
        return sum;
    };
    text += step == 0 ? "    offered Mframes/s   median us    p99 us   mean burst      loss\n" : "";
    text += std::format("    {:17.2f} {:11.1f} {:9.1f} {:12.1f} {:8.3f}%\n",
                        series.load_at(step),
                        median_of(&NicResult::median_us),
                        median_of(&NicResult::p99_us),
                        median_of(&NicResult::mean_burst),
                        100 * median_of(&NicResult::loss));
    return {{"load_percent", kLoadPercents[step]},
            {"offered_mframes_per_s", to_thousandths(series.load_at(step))},
            {"median_us", to_thousandths(median_of(&NicResult::median_us))},
            {"p99_us", to_thousandths(median_of(&NicResult::p99_us))},
            {"mean_burst", to_thousandths(median_of(&NicResult::mean_burst))},
            {"loss", median_of(&NicResult::loss)},
            {"frames",
             {{"offered", sum_of(&NicResult::offered)},
              {"delivered", sum_of(&NicResult::delivered)},
              {"missed", sum_of(&NicResult::missed)},
              {"shed", sum_of(&NicResult::shed)}}}};
}

nlohmann::ordered_json LoadSweep::describe(const SweepSeries& series, std::string& text) const {
    const SweepSubject& subject = *series.subject;
    const char* const build = subject.is_reference ? "reference" : "current";
    const auto [least, most] = std::ranges::minmax(series.zero_loss());
    const double interrupted = series.interrupted_ns / series.elapsed_ns;
    text += std::format(
        "  {} build, ring of {}, pause of {} us: zero-loss throughput {:.2f} Mframes/s "
        "({:.2f} to {:.2f}), interrupted {:.1f}%\n",
        build,
        subject.rx_ring,
        subject.pause_us,
        median(series.zero_loss()),
        least,
        most,
        100 * interrupted);
    auto loads = nlohmann::ordered_json::array();
    for (std::size_t step = 0; options_.with_latency && step < kLoadPercents.size(); ++step) {
        loads.push_back(describe_load(series, step, text));
    }
    return {{"build", build},
            {"rx_ring", subject.rx_ring},
            {"pause_us", subject.pause_us},
            {"peak_mframes_per_s", to_thousandths(median(series.peaks))},
            {"zero_loss_mframes_per_s", to_thousandths(median(series.zero_loss()))},
            {"zero_loss_least", to_thousandths(least)},
            {"zero_loss_most", to_thousandths(most)},
            {"interrupted_share", to_thousandths(interrupted)},
            {"loads", loads}};
}

// For the first ring size and pause. There is none if the reference loses frames at every load.
void LoadSweep::add_ratio(Report& report) const {
    if (series_.size() < 2 || !series_[1].subject->is_reference) {
        return;
    }
    const Row current{.ns = series_[0].zero_loss()};
    const Row reference{.ns = series_[1].zero_loss()};
    if (reference.cost() == 0) {
        return;
    }
    // The samples use the peaks of their own repetition, so the interval covers their variation.
    const auto at_own_peak = [](const SweepSeries& series, const Row& rates, unsigned i) {
        return rates.ns[i] * series.peaks[(i + 1) * kSearchSteps - 1] / median(series.peaks);
    };
    std::vector<double> samples;
    for (unsigned i = 0; i < options_.repetitions; ++i) {
        if (reference.ns[i] > 0) {
            samples.push_back(at_own_peak(series_[0], current, i) /
                              at_own_peak(series_[1], reference, i));
        }
    }
    Ratio ratio{"zero_loss_to_reference",
                "zero-loss throughput, relative to the reference",
                current.cost() / reference.cost(),
                options_.goal_to_reference};
    if (const auto interval = median_interval(samples)) {
        ratio.interval = std::minmax({interval->first, interval->second, ratio.value});
    }
    report.ratios.push_back(ratio);
}

void LoadSweep::add_results(Report& report) const {
    const double interruption_us =
        ModelClock(NicTrial{.frame_ns = options_.frame_ns}).step_ns_max() / 1e3;
    nlohmann::ordered_json& json = report.more["nic_model"];
    json = {{"trial_ms", to_thousandths(options_.trial_ms)},
            {"rounds", options_.repetitions},
            {"pause_period_ms", kPausePeriodNs / 1e6},
            {"interruption_us", to_thousandths(interruption_us)}};
    report.details += std::format(
        "modelled NIC: Poisson arrivals, tail drop, checksum offload; trials of {:.0f} ms, "
        "medians of {}\n"
        "  A stall above {:.0f} us (more with a backlog) is excluded as an interruption.\n",
        options_.trial_ms,
        options_.repetitions,
        interruption_us);
    for (const SweepSeries& series : series_) {
        json["results"].push_back(describe(series, report.details));
    }
    report.details += "  The model leaves out:\n";
    for (const char* const omission : kModelOmissions) {
        json["omits"].push_back(omission);
        report.details += "    " + std::string(omission) + "\n";
    }
    add_ratio(report);
}

}  // namespace

std::expected<PacedResult, std::string> run_at_share_of_peak(const SweepSubject& subject,
                                                             const SweepOptions& options,
                                                             double share,
                                                             unsigned seed) {
    constexpr double kSaturatingFactor = 4;
    constexpr double kPeakTrialNs = 10e6;
    const auto saturated =
        run_checked(subject.run_without_shedding ? subject.run_without_shedding : subject.run,
                    {.load = kSaturatingFactor * 1e3 / options.frame_ns,
                     .length_ns = kPeakTrialNs,
                     .frame_ns = options.frame_ns,
                     .seed = seed});
    if (!saturated.has_value()) {
        return std::unexpected(saturated.error());
    }
    const double peak = saturated->throughput();
    const NicTrial trial{.load = share * peak,
                         .length_ns = options.trial_ms * 1e6,
                         .pause_ns = subject.pause_us * 1e3,
                         .frame_ns = options.frame_ns,
                         .seed = seed};
    return run_checked(subject.run, trial).transform([peak](const NicResult& result) {
        return PacedResult{result, peak};
    });
}

std::expected<void, std::string> sweep_loads(const std::vector<SweepSubject>& subjects,
                                             const SweepOptions& options,
                                             Report& report) {
    LoadSweep sweep(subjects, options);
    auto done = sweep.find_zero_loss();
    if (done.has_value() && options.with_latency) {
        done = sweep.measure_latency();
    }
    return done.transform([&] { sweep.add_results(report); });
}

}  // namespace posthaste::tools
