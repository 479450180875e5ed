// SPDX-License-Identifier: BSD-3-Clause
// SpareThreads: a Builder for short jobs that agents wait for, such as checks of signatures.
//
// It has a thread for each CPU that is neither an lcore's nor isolated. Without such a CPU, it has
// one thread beside the control thread. Jobs may end in any order.
#pragma once

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>

#include "controlplane/process/builder.h"

namespace posthaste::controlplane {

class SpareThreads final : public Builder {
  public:
    static constexpr std::size_t kThreadsMax = 16;
    static constexpr std::size_t kSpareJobsMax = 256;

    explicit SpareThreads(std::vector<unsigned> free_cpus = {})
        : Builder(options_for(std::move(free_cpus))) {}

  private:
    [[nodiscard]] static BuilderOptions options_for(std::vector<unsigned> cpus) {
        const std::size_t threads = std::clamp<std::size_t>(cpus.size(), 1, kThreadsMax);
        return {.jobs_max = kSpareJobsMax,
                .name = "spare",
                .nice = 0,
                .threads = threads,
                .cpus = std::move(cpus)};
    }
};

}  // namespace posthaste::controlplane
