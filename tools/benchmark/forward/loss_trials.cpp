// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/forward/loss_trials.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <format>
#include <utility>

namespace posthaste::tools {

namespace {

constexpr std::array kLossColumns = {"default", "no_shed", "no_status", "reference"};

// One value for each trial.
struct LossCell {
    std::vector<double> loss;
    std::vector<double> peak;
    std::vector<double> interrupted;
    std::array<std::vector<double>, kPriorityParts.size()> delivered;

    void add(const PacedResult& result) {
        loss.push_back(result.loss());
        peak.push_back(result.peak);
        interrupted.push_back(result.interrupted_ns / result.elapsed_ns);
        for (std::size_t i = 0; i < delivered.size(); ++i) {
            delivered[i].push_back(result.delivered_shares[i]);
        }
    }
};

struct LossRow {
    const LossTable* table = nullptr;
    unsigned percent = 0;
    std::array<LossCell, kLossColumns.size()> cells{};
};

std::string percentage(double share) {
    return std::format("{:.1f}", 100 * share);
}

std::string in_column(std::string text) {
    text.insert(0, 21 - std::min<std::size_t>(text.size(), 20), ' ');
    return text;
}

void add_loss_row(const LossRow& row, Report& report) {
    const LossTable& table = *row.table;
    nlohmann::ordered_json json = {{"priorities", table.mixed ? "mixed" : "one"},
                                   {"pause_us", table.columns[0].pause_us},
                                   {"load_percent", row.percent}};
    std::string losses = in_column("lost at " + std::to_string(row.percent) + "%");
    std::string delivered = in_column("delivered");
    for (std::size_t column = 0; column < table.columns.size(); ++column) {
        const LossCell& cell = row.cells[column];
        nlohmann::ordered_json& figures = json[kLossColumns[column]];
        figures = {{"loss", median(cell.loss)},
                   {"peak_mframes_per_s", median(cell.peak)},
                   {"interrupted_share", median(cell.interrupted)}};
        std::string text = percentage(median(cell.loss));
        if (const auto interval = median_interval(cell.loss)) {
            figures["ci95"] = *interval;
            text +=
                " (" + percentage(interval->first) + " to " + percentage(interval->second) + ")";
        }
        losses += in_column(text);
        text.clear();
        for (std::size_t i = 0; table.mixed && i < kPriorityParts.size(); ++i) {
            figures[std::string(kPriorityParts[i].name) + "_delivered"] = median(cell.delivered[i]);
            text.append(i == 0 ? "" : "/").append(percentage(median(cell.delivered[i])));
        }
        delivered += in_column(text);
    }
    report.details += losses + "\n" + (table.mixed ? delivered + "\n" : "");
    report.more["loss"]["results"].push_back(json);
}

void add_loss_heading(const LossTable& table, Report& report) {
    report.details += table.mixed ? "  mixed priorities (low/normal/high)" : "  one priority";
    report.details +=
        ", pause of " + std::to_string(table.columns[0].pause_us) + " us\n" + in_column("");
    for (std::size_t column = 0; column < table.columns.size(); ++column) {
        report.details += in_column(kLossColumns[column]);
    }
    report.details += "\n";
}

void add_loss_goal(const LossRow& row, Report& report) {
    const LossCell& cell = row.cells[0];
    if (row.table->mixed && row.percent == 110) {
        const Ratio normal{.key = "normal_share_at_110",
                           .title = "110% load: share of the normal priority delivered",
                           .goal = 0.94};
        report.ratios.push_back(normal.with_samples(cell.delivered[1]));
    } else if (row.percent == 110) {
        const Ratio loss{
            .key = "loss_at_110", .title = "110% load: share lost", .goal = 0.25, .at_most = true};
        report.ratios.push_back(loss.with_samples(cell.loss));
    } else if (!row.table->mixed && row.percent == 95) {
        const Ratio loss{.key = "loss_at_95",
                         .title = "95% load: share lost (goal: shed = no, plus 0.01)",
                         .goal = median(row.cells[1].loss) + 0.01,
                         .at_most = true};
        report.ratios.push_back(loss.with_samples(cell.loss));
    }
}

}  // namespace

std::expected<void, std::string> measure_loss(const std::vector<LossTable>& tables,
                                              const SweepOptions& options,
                                              Report& report) {
    std::vector<LossRow> rows;
    for (const LossTable& table : tables) {
        for (const unsigned percent :
             table.mixed ? std::vector{95U, 110U} : std::vector{90U, 95U, 100U, 110U}) {
            rows.push_back({&table, percent});
        }
    }
    for (unsigned round = 1; round <= options.repetitions; ++round) {
        for (LossRow& row : rows) {
            for (std::size_t column = 0; column < row.table->columns.size(); ++column) {
                const auto result = run_at_share_of_peak(
                    row.table->columns[column], options, row.percent / 100.0, round);
                if (!result.has_value()) {
                    return std::unexpected(result.error());
                }
                row.cells.at(column).add(*result);
            }
        }
        std::fprintf(stderr, "forward: loss trials %u of %u\n", round, options.repetitions);
    }
    report.more["loss"] = {{"trial_ms", options.trial_ms}, {"rounds", options.repetitions}};
    report.details += "frames in % by load relative to the peak: medians of " +
                      std::to_string(options.repetitions) + " trials (95% CI)\n";
    const LossTable* last = nullptr;
    for (const LossRow& row : rows) {
        if (std::exchange(last, row.table) != row.table) {
            add_loss_heading(*row.table, report);
        }
        add_loss_row(row, report);
        if (row.table->columns[0].pause_us == tables[0].columns[0].pause_us) {
            add_loss_goal(row, report);
        }
    }
    return {};
}

}  // namespace posthaste::tools
