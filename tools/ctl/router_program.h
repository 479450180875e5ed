// SPDX-License-Identifier: BSD-3-Clause
// The program posthaste, for the commands that need no running router.
#pragma once

#include <string>
#include <vector>

#include "tools/ctl/command.h"
#include "tools/ctl/settings.h"

namespace posthaste::tools {

// Beside this program, as it is installed or built; else a name for PATH.
[[nodiscard]] std::string router_program();

// Replaces this process by `posthaste --selftest`, which has DPDK and the router's code for ports.
// `arguments` are the words after "selftest". Returns only if that fails.
[[nodiscard]] Result run_selftest(const std::vector<std::string>& arguments,
                                  const Settings& settings);

}  // namespace posthaste::tools
