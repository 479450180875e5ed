// SPDX-License-Identifier: BSD-3-Clause
// A driver's extended statistics (xstats).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

namespace posthaste::dataplane {

using Xstats = std::map<std::string, std::uint64_t>;  // by the driver's name for the counter

// Reads the device's extended statistics, and blocks for as long as the driver does. nullopt: the
// driver cannot report them now.
[[nodiscard]] std::optional<Xstats> read_xstats(std::uint16_t ethdev);

// The sum of rx_q0_errors, rx_q1_errors and so on.
[[nodiscard]] std::uint64_t receive_queue_errors(const Xstats& xstats);

}  // namespace posthaste::dataplane
