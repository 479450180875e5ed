// SPDX-License-Identifier: BSD-3-Clause
// Which commands change nothing, and which of those monitoring may use. Pure.
#pragma once

#include "controlplane/command/command_tree.h"

namespace posthaste::controlplane {

// It changes nothing, and shows neither keys nor the content of frames.
[[nodiscard]] bool is_for_monitoring(const Command& command);
[[nodiscard]] bool changes_nothing(const Command& command);

}  // namespace posthaste::controlplane
