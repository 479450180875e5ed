// SPDX-License-Identifier: BSD-3-Clause
// The answer of `show lookup`: counters of lookups as rows, with ratios and percentiles. Pure
// functions.
#pragma once

#include <array>
#include <cstdint>
#include <optional>

#include "controlplane/command/protocol.h"
#include "routing/lookup/lookup_counters.h"

namespace posthaste::controlplane {

// Counters of one worker, or the sum over several, read at one moment.
class LookupSample {
  public:
    static constexpr std::size_t kCounters = 25;
    static constexpr std::size_t kSizes = 16;
    static constexpr std::size_t kCycles = 20;

    void add(const routing::LookupCounters& counters) noexcept;

    // One counter, by its member in routing/lookup/lookup_counters.h.
    [[nodiscard]] std::uint64_t of(routing::Counter routing::LookupCounters::*which) const noexcept;

    // Quantile of the lookup time in cycles: the share `share` of the sampled batches took less.
    // Interpolated linearly within a bucket of the histogram. nullopt: there are no samples.
    [[nodiscard]] std::optional<double> cycles_at(double share) const noexcept;

    [[nodiscard]] const std::array<std::uint64_t, kSizes>& batch_sizes() const noexcept {
        return sizes_;
    }

    // {lookups, batches, ... every counter}
    [[nodiscard]] Json counters() const;

  private:
    std::array<std::uint64_t, kCounters> counters_{};
    std::array<std::uint64_t, kSizes> sizes_{};
    std::array<std::uint64_t, kCycles> cycles_{};
};

// Ratios are null without lookups, times are null without samples.
// {hit_percent, ids_per_batch, p50_ns, p90_ns, p99_ns, p999_ns, every counter}
[[nodiscard]] Json lookup_row(const LookupSample& sample, std::uint64_t cycles_per_second);
// [{outcome: "hit positive"|"hit negative"|"found"|"unknown", count, share_percent}]
[[nodiscard]] Json outcome_rows(const LookupSample& sample);
// [{ids: "1", "2-3", ... "16384 and more", calls, share_percent}], without empty rows
[[nodiscard]] Json batch_rows(const LookupSample& sample);

// `part` in percent of `whole`, with two decimals; null if `whole` is 0
[[nodiscard]] Json percent_of(std::uint64_t part, std::uint64_t whole);

}  // namespace posthaste::controlplane
