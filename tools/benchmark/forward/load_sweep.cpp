// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/forward/load_sweep.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdio>

#include "tools/benchmark/forward/nic_timing.h"

namespace posthaste::tools {

namespace {

constexpr unsigned kSearchSteps = 8;
constexpr std::array<unsigned, 9> kLoadPercents = {1, 10, 25, 50, 70, 80, 90, 100, 110};
constexpr std::array kModelOmissions = {
    "the driver, PCIe and the wire",
    "cache misses on received frames, and the cache footprint of a larger ring",
    "a full transmit ring",
    "long interruptions by the kernel or a hypervisor (short ones remain in the results)",
    "rare events, which the 60 s trials of RFC 2544 would catch"};

// Doubles the load until a trial loses frames, and then bisects.
struct ZeroLossSearch {
    double load = 0;  // of the next trial
    double passed = 0;
    double failed = 0;  // 0: none yet
    // The throughput of the best trial without loss, including the time to drain the queues. The
    // offered load would flatter a large ring, which absorbs some overload during a short trial.
    double best = 0;

    void record(const NicResult& result) {
        if (result.delivered == result.offered) {
            passed = load;
            best = std::max(best, result.throughput());
        } else {
            failed = load;
        }
        load = failed == 0 ? 2 * load : (passed + failed) / 2;
    }
};

struct SweepSeries {
    const SweepSubject* subject = nullptr;
    ZeroLossSearch search;
    std::vector<double> zero_loss;  // by repetition
    std::array<std::vector<NicResult>, kLoadPercents.size()> by_load;
    double elapsed_ns = 0;
    double interrupted_ns = 0;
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

    tl::expected<void, std::string> find_zero_loss();
    tl::expected<void, std::string> measure_latency();
    void add_results(Report& report) const;

  private:
    tl::expected<NicResult, std::string> run_trial(SweepSeries& series, double load, unsigned seed);
    [[nodiscard]] double load_at(std::size_t step) const;
    nlohmann::ordered_json describe(const SweepSeries& series, std::string& text) const;
    nlohmann::ordered_json describe_load(const SweepSeries& series,
                                         std::size_t step,
                                         std::string& text) const;
    void add_ratio(Report& report) const;

    SweepOptions options_;
    std::vector<SweepSeries> series_;
};

tl::expected<NicResult, std::string> LoadSweep::run_trial(SweepSeries& series,
                                                          double load,
                                                          unsigned seed) {
    auto result = series.subject->run({.load = load,
                                       .length_ns = options_.trial_ms * 1e6,
                                       .pause_ns = series.subject->pause_us * 1e3,
                                       .frame_ns = options_.frame_ns,
                                       .seed = seed});
    if (!result.has_value()) {
        return result;
    }
    const std::uint64_t accounted = result->delivered + result->missed + result->shed;
    if (accounted != result->offered) {
        return tl::unexpected("the modelled NIC offered " + std::to_string(result->offered) +
                              " frames, but " + std::to_string(accounted) +
                              " were delivered, missed or shed");
    }
    series.elapsed_ns += result->elapsed_ns;
    series.interrupted_ns += result->interrupted_ns;
    return result;
}

tl::expected<void, std::string> LoadSweep::find_zero_loss() {
    for (unsigned repetition = 1; repetition <= options_.repetitions; ++repetition) {
        for (SweepSeries& series : series_) {
            series.search = {.load = 1e3 / options_.frame_ns};
        }
        for (unsigned step = 0; step < kSearchSteps; ++step) {
            for (SweepSeries& series : series_) {
                const auto result = run_trial(series, series.search.load, repetition);
                if (!result.has_value()) {
                    return tl::unexpected(result.error());
                }
                series.search.record(*result);
            }
        }
        for (SweepSeries& series : series_) {
            series.zero_loss.push_back(series.search.best);
        }
        std::fprintf(
            stderr, "forward: zero-loss search %u of %u\n", repetition, options_.repetitions);
    }
    return {};
}

// 100% is this build's best zero-loss throughput, or a load below the search range if it has none.
double LoadSweep::load_at(std::size_t step) const {
    double full = 1e3 / options_.frame_ns / (1U << kSearchSteps);
    for (const SweepSeries& series : series_) {
        full = std::max(full, series.subject->is_reference ? 0 : median(series.zero_loss));
    }
    return full * kLoadPercents[step] / 100;
}

tl::expected<void, std::string> LoadSweep::measure_latency() {
    for (unsigned repetition = 1; repetition <= options_.repetitions; ++repetition) {
        for (std::size_t step = 0; step < kLoadPercents.size(); ++step) {
            for (SweepSeries& series : series_) {
                const auto result = run_trial(series, load_at(step), repetition);
                if (!result.has_value()) {
                    return tl::unexpected(result.error());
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
    std::array<char, 128> line;
    std::snprintf(line.data(),
                  line.size(),
                  "    %17.2f %11.1f %9.1f %12.1f %8.3f%%\n",
                  load_at(step),
                  median_of(&NicResult::median_us),
                  median_of(&NicResult::p99_us),
                  median_of(&NicResult::mean_burst),
                  100 * median_of(&NicResult::loss));
    text += step == 0 ? "    offered Mframes/s   median us    p99 us   mean burst      loss\n" : "";
    text += line.data();
    return {{"load_percent", kLoadPercents[step]},
            {"offered_mframes_per_s", to_thousandths(load_at(step))},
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
    const auto [least, most] = std::ranges::minmax(series.zero_loss);
    const double interrupted = series.interrupted_ns / series.elapsed_ns;
    std::array<char, 256> line;
    std::snprintf(line.data(),
                  line.size(),
                  "  %s build, ring of %u, pause of %u us: zero-loss throughput %.2f Mframes/s "
                  "(%.2f to %.2f), interrupted %.1f%%\n",
                  build,
                  subject.rx_ring,
                  subject.pause_us,
                  median(series.zero_loss),
                  least,
                  most,
                  100 * interrupted);
    text += line.data();
    auto loads = nlohmann::ordered_json::array();
    for (std::size_t step = 0; options_.with_latency && step < kLoadPercents.size(); ++step) {
        loads.push_back(describe_load(series, step, text));
    }
    return {{"build", build},
            {"rx_ring", subject.rx_ring},
            {"pause_us", subject.pause_us},
            {"zero_loss_mframes_per_s", to_thousandths(median(series.zero_loss))},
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
    std::vector<double> ratios;
    for (unsigned i = 0; i < options_.repetitions; ++i) {
        if (series_[1].zero_loss[i] > 0) {
            ratios.push_back(series_[0].zero_loss[i] / series_[1].zero_loss[i]);
        }
    }
    if (!ratios.empty()) {
        report.ratios.push_back({"zero_loss_to_reference",
                                 "zero-loss throughput, relative to the reference",
                                 median(ratios),
                                 options_.goal_to_reference});
    }
}

void LoadSweep::add_results(Report& report) const {
    const double interruption_us =
        ModelClock(NicTrial{.frame_ns = options_.frame_ns}).step_ns_max() / 1e3;
    nlohmann::ordered_json& json = report.more["nic_model"];
    json = {{"trial_ms", to_thousandths(options_.trial_ms)},
            {"pause_period_ms", kPausePeriodNs / 1e6},
            {"interruption_us", to_thousandths(interruption_us)}};
    std::array<char, 256> heading;
    std::snprintf(heading.data(),
                  heading.size(),
                  "modelled NIC: Poisson arrivals, tail drop, checksum offload; trials of %.0f ms, "
                  "medians of %u\n"
                  "  Any stall above %.0f us is taken for an interruption, and not counted.\n",
                  options_.trial_ms,
                  options_.repetitions,
                  interruption_us);
    report.details += heading.data();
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

tl::expected<void, std::string> sweep_loads(const std::vector<SweepSubject>& subjects,
                                            const SweepOptions& options,
                                            Report& report) {
    LoadSweep sweep(subjects, options);
    auto done = sweep.find_zero_loss();
    if (done.has_value() && options.with_latency) {
        done = sweep.measure_latency();
    }
    return done.map([&] { sweep.add_results(report); });
}

}  // namespace posthaste::tools
