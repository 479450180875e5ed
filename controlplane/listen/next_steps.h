// SPDX-License-Identifier: BSD-3-Clause
// What `posthaste --listen` prints when it is ready: its addresses, and commands to try.
//
// The commands name the programs of this installation or checkout, so they work in any folder.
#pragma once

#include <string>

#include "controlplane/config/config.h"

namespace posthaste::controlplane {

// `socket` is the router's admin socket, which must be open.
[[nodiscard]] std::string next_steps(const Config& config, const std::string& socket);

}  // namespace posthaste::controlplane
