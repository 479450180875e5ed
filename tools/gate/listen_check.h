// SPDX-License-Identifier: BSD-3-Clause
// What --check can find out about the gate's addresses while another gate is using their ports.
#pragma once

#include <expected>
#include <string>

#include "tools/gate/options.h"

namespace posthaste::gate {

// Fails if this host lacks the address of --listen or --http, or if both need the same port.
[[nodiscard]] std::expected<void, std::string> check_listeners(const Options& options);

}  // namespace posthaste::gate
