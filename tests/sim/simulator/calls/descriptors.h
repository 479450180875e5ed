// SPDX-License-Identifier: BSD-3-Clause
// How the simulated calls find the file of a descriptor.
#pragma once

#include "routing/base/check.h"
#include "tests/sim/simulator/kernel/process.h"

namespace posthaste::sim {

[[nodiscard]] inline bool is_simulated(int fd) noexcept {
    return fd >= Process::kFirstDescriptor;
}

// A program that uses a closed descriptor ends the run.
template <typename Kind = File>
[[nodiscard]] Kind& file_of(int fd) {
    File* const file = Process::running().file(fd);
    CHECK(file != nullptr);
    return static_cast<Kind&>(*file);
}

}  // namespace posthaste::sim
