// SPDX-License-Identifier: BSD-3-Clause
// Reads the secrets of the tenants, and creates that of [tenant default]. It waits for the disk, so
// the running control thread does not call it.
#pragma once

#include <expected>
#include <string>
#include <string_view>
#include <vector>

#include "controlplane/config/config.h"

namespace posthaste::controlplane {

// One secret a line. The error names the line, but never its text.
[[nodiscard]] std::expected<std::vector<std::string>, std::string> parse_secrets(
    std::string_view text);

// Fills in TenantConfig::secrets. If the configuration has any secrets or keys, core dumps of this
// process leave out its memory from now on.
[[nodiscard]] std::expected<Config, ConfigError> with_secrets(Config config);

// Creates the secret file of [tenant default] if it does not exist; call it before with_secrets().
// `running` is the configuration that a reload would replace, or null at the start. A missing file
// is an error in a cluster, and if agents may be using the running tenant's secret.
[[nodiscard]] std::expected<Config, ConfigError> with_default_secret_file(const Config* running,
                                                                          Config config);

// For --check: the errors that a start would get from those two functions. Creates nothing. The
// value is a line about the file that the start would create, or empty.
[[nodiscard]] std::expected<std::string, ConfigError> check_secrets(Config config);

// The secret file of [tenant default]; empty without that tenant.
[[nodiscard]] std::string default_secret_file(const Config& config);

}  // namespace posthaste::controlplane
