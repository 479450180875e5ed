// SPDX-License-Identifier: BSD-3-Clause
// The time stamp counter, as the router's clock. Code that only measures its own cost calls
// rte_rdtsc() instead.
#pragma once

#include <cstdint>

namespace posthaste::dataplane {

// Returns the TSC, monotonic within a thread even if the counter restarts after a system suspend. A
// weak symbol, so that a program with virtual time can define its own.
[[nodiscard]] std::uint64_t read_tsc() noexcept;

}  // namespace posthaste::dataplane
