// SPDX-License-Identifier: BSD-3-Clause
// The command `backup [FILE]`: writes the files that the router sends as a tar archive.
#pragma once

#include <string>
#include <vector>

#include "tools/ctl/command.h"

namespace posthaste::tools {

// FILE must not exist. It appears only when it is complete and on disk, with mode 0600.
[[nodiscard]] Result run_backup(RouterClient& router,
                                const std::vector<std::string>& words,
                                const Settings& settings);

}  // namespace posthaste::tools
