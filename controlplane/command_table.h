// SPDX-License-Identifier: BSD-3-Clause
// The table of all commands. Each row calls a function of Operations.
#pragma once

#include "controlplane/command/command_tree.h"

namespace posthaste::controlplane {

[[nodiscard]] Commands commands() noexcept;

// Runs the command that `words` name, after its arguments were checked. The log has the commands
// that change something, with their caller.
[[nodiscard]] Reply execute(Operations& operations,
                            std::span<const std::string> words,
                            const NamedValues& named,
                            const Caller& caller);

}  // namespace posthaste::controlplane
