// SPDX-License-Identifier: BSD-3-Clause
// run_selftest: the command `posthaste --selftest`, which `posthastectl selftest` runs.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "controlplane/config/config.h"

namespace posthaste::controlplane::selftest {

// The parts of the router's start that lie above this folder.
struct RouterSteps {
    std::function<std::string(const Config&)> admin_path;
    std::function<std::vector<std::string>(const Config&)> find_start_problems;
};

// `words` follow "--selftest". Prints the report and returns the exit status. Call it while the
// process has one thread.
[[nodiscard]] int run_selftest(const std::vector<std::string>& words, const RouterSteps& steps);

}  // namespace posthaste::controlplane::selftest
