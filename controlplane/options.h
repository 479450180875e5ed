// SPDX-License-Identifier: BSD-3-Clause
// The command line of the daemon.
//
// Pure: takes argv and returns options or a finished answer. It prints nothing and does not
// exit.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <vector>

#include "controlplane/config/config.h"

namespace posthaste::controlplane {

enum class Action : std::uint8_t {
    run,
    check,
    print_plan,
    print_defaults,
    print_commands,
    print_metrics,
    print_findings,
    print_reasons
};

struct Options {
    Action action = Action::run;
    std::string config_path{};          // run, check, print_plan
    std::vector<std::string> listen{};  // the values of --listen, in place of a file
    std::string secret_file{};          // with --listen: the secret that agents need; empty: none
    bool allow_anyone = false;          // with --listen: admit agents of any host without a secret
    std::optional<LogLevel> log_level{};  // overrides [system] log_level, also after a reload
    bool replace = false;                 // run: take over from the running process of this name
    bool elsewhere = false;               // --check: the file is for another machine
    std::optional<std::uint32_t>
        exit_when_idle_ms{};  // without a frame for this time: drain and exit with 0
};

// Output and exit code of a process that ends at once.
struct Answer {
    int exit_code = 0;
    std::string out;  // to stdout
    std::string err;  // to stderr
};

// The error is the answer to --help, --version or an invalid command line (exit code 2).
[[nodiscard]] std::expected<Options, Answer> parse_options(int argc, const char* const* argv);

}  // namespace posthaste::controlplane
