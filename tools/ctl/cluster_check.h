// SPDX-License-Identifier: BSD-3-Clause
// The command `cluster check`, with its option --wait.
#pragma once

#include <string>
#include <vector>

#include "tools/ctl/command.h"

namespace posthaste::tools {

// With --wait it repeats the check until it passes or the time is over, and prints the last result.
// The router does not see the option. So the wait also covers a router that still starts.
[[nodiscard]] Result run_cluster_check(RouterClient& router,
                                       std::vector<std::string> words,
                                       const Settings& settings);

}  // namespace posthaste::tools
