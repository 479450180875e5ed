// SPDX-License-Identifier: BSD-3-Clause
// The configuration of `posthaste --listen`: a short ini text, read like a file.
#pragma once

#include <cstdint>
#include <expected>
#include <span>
#include <string>

#include "controlplane/config/config.h"

namespace posthaste::controlplane {

enum class ListenPurpose : std::uint8_t {
    start,
    replace,   // the running router of these addresses may have the port
    check,     // as start; but the exit code of every error is kExitMeaning
    elsewhere  // nothing is asked of this machine
};

// Who may register. With neither, only loopback addresses are accepted.
struct ListenAdmission {
    std::string secret_file{};  // of [tenant default]; may be relative; empty: no tenant
    bool allow_anyone = false;
};

// `words` are the values of --listen. Tries the addresses, and turns port 0 into a free one.
[[nodiscard]] std::expected<Config, ConfigError> listen_config(std::span<const std::string> words,
                                                               const ListenAdmission& admission,
                                                               ListenPurpose purpose);

}  // namespace posthaste::controlplane
