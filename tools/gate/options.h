// SPDX-License-Identifier: BSD-3-Clause
// The command line of posthaste-gate.
#pragma once

#include <expected>
#include <optional>
#include <string>
#include <vector>

#include "routing/base/address.h"
#include "tools/daemon/address.h"
#include "tools/daemon/events.h"

namespace posthaste::gate {

inline constexpr int kWrongUsage = 2;  // the exit status, also for a wrong file

struct Options {
    link::HostAndPort listen;                // an empty host: all addresses
    std::vector<link::HostAndPort> routers;  // at least one
    bool spread = false;
    std::optional<link::HostAndPort> http;
    std::vector<routing::Prefix> http_allow_from;
    std::string cert_file;  // empty: no TLS
    std::string key_file;
    std::string client_ca_file;
    std::string client_crl_file;
    std::vector<std::string> origins;  // as browsers write them, or "*"
    std::vector<routing::Prefix> proxies;
    std::size_t connections_max = 10'000;
    std::size_t handshakes_max = 2'048;
    std::size_t per_address_max = 0;         // 0: only its share
    std::size_t agents_per_address_max = 0;  // 0: no limit
    link::Duration connection_age_max{};     // 0: no limit
    link::Duration drain_timeout{};
    bool only_checks = false;
};

// The error is the exit status. It has printed the help or the cause then.
[[nodiscard]] std::expected<Options, int> parse_options(int count, char** words);

}  // namespace posthaste::gate
