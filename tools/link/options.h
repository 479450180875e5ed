// SPDX-License-Identifier: BSD-3-Clause
// The command line.
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <vector>

#include "tools/daemon/address.h"
#include "tools/daemon/events.h"
#include "tools/link/base/agent.h"

namespace posthaste::link {

struct Options {
    enum class Verb : std::uint8_t { expose, connect, id };

    Verb verb = Verb::id;
    AgentOptions agent;
    std::string name;
    std::string list_file;               // of --allow or --trust; empty: anyone
    bool anyone = false;                 // --allow-anyone or --trust-anyone
    std::optional<HostAndPort> address;  // of the server, or of --listen
    std::optional<SocketAddress> path;   // of a server at a Unix socket
    std::vector<std::string> command;
    std::vector<std::string> variables;  // of --env
    bool spread = false;
    bool only_checks = false;
    std::size_t streams_max = 0;
    Duration timeout{};
    Duration drain_timeout{};
    Duration silence_timeout{};
    Duration probe_interval{};
};

// The error is the exit status, after the help, the version or a line that says what is wrong.
[[nodiscard]] std::expected<Options, int> parse_options(std::vector<std::string> words);

}  // namespace posthaste::link
