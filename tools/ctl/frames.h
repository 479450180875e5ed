// SPDX-License-Identifier: BSD-3-Clause
// The commands `trace` and `capture`. They write frames as they arrive, and notes to stderr.
#pragma once

#include <string>
#include <vector>

#include "tools/ctl/command.h"

namespace posthaste::tools {

// Runs until the router ends the command, a signal comes, or the reader of the output has gone.
[[nodiscard]] Result run_frames(RouterClient& router,
                                const std::vector<std::string>& typed,
                                const Settings& settings);

}  // namespace posthaste::tools
