// SPDX-License-Identifier: BSD-3-Clause
// The defaults of a router whose ports are all sockets. It is small, needs no privilege, and sleeps
// when idle. A key that the file sets keeps its value.
#pragma once

#include <algorithm>
#include <string_view>

#include "controlplane/config/config.h"

namespace posthaste::controlplane {

class Findings;

// Config::path of a router that was started without a file.
inline constexpr std::string_view kListenPath = "--listen";

[[nodiscard]] inline bool has_file(const Config& config) {
    return config.path != kListenPath;
}

[[nodiscard]] inline bool has_only_sockets(const Config& config) {
    return !config.ports.empty() && std::ranges::all_of(config.ports, &PortConfig::is_socket);
}

// Changes nothing if there is another port. `findings` tells which keys the file has.
void apply_socket_defaults(Config& config, const Findings& findings);

}  // namespace posthaste::controlplane
