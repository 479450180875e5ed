// SPDX-License-Identifier: BSD-3-Clause
// Verdict: exit codes that depend on the content of an answer, and time limits of commands.
#pragma once

#include <span>
#include <string>

#include "controlplane/command/protocol.h"

namespace posthaste::tools {

// kExitOk, unless "result" reports a problem. cluster check: 1 if routers differ, are missing or
// are not healthy, 2 if not all answered. cluster keys: 1 if a member failed. reload: 1 if nothing
// is applied yet. policy explain: 1 unless the message reaches its receiver on every way.
[[nodiscard]] int exit_code_of_answer(const controlplane::Json& data);
// True for cluster check, whose errors have an exit code of their own.
[[nodiscard]] bool is_check(std::span<const std::string> words);
// The time limit for a command. Reloads and commands that ask other
// routers get a minimum.
[[nodiscard]] int patience_ms(std::span<const std::string> words, int timeout_ms);
// True if the command streams answers without a limit.
[[nodiscard]] bool is_endless(std::span<const std::string> words);

}  // namespace posthaste::tools
