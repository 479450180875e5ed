// SPDX-License-Identifier: BSD-3-Clause
// The summary that a router with capture files logs when it exits.
#pragma once

#include "controlplane/ports/port_commands.h"

namespace posthaste::controlplane {

// Logs the drop reasons and any problems with the files. Returns false if an output file is
// incomplete. Call it after the workers have stopped and the ports are closed.
[[nodiscard]] bool report_replay(const Config& config, const Workers& workers, PortCommands& ports);

}  // namespace posthaste::controlplane
