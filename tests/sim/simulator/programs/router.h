// SPDX-License-Identifier: BSD-3-Clause
// The program posthaste as a simulated process.
#pragma once

#include <string>
#include <vector>

#include "tests/sim/simulator/kernel/clock.h"

namespace posthaste::sim {

// Calls the router's main(). Its control thread waits for at least `tick` if nothing wakes it.
int run_router(std::vector<std::string> arguments, Time tick);

// Sends a line to an admin socket, as posthastectl does, and takes the first line of the answer.
// Returns 0 or an errno value.
int ask_router(const std::string& socket, const std::string& request, std::string& answer);

}  // namespace posthaste::sim
