// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/identity/secret_files.h"

#include <sys/prctl.h>

#include <algorithm>
#include <format>
#include <fstream>
#include <map>

#include "controlplane/config/private_file.h"
#include "controlplane/config/saved_text.h"
#include "routing/base/text.h"

namespace posthaste::controlplane {

namespace {

constexpr std::size_t kSecretBytesMin = 32;
constexpr std::size_t kSecretBytesMax = 256;
constexpr std::size_t kSecretsMax = 4;

// Copies of a secret may be anywhere in the heap and the stacks, also inside libcrypto. See
// core(5). A process that is not dumpable loses access to its own files in /proc, which drivers
// need.
void keep_memory_out_of_core_dumps() {
    if (!(std::ofstream("/proc/self/coredump_filter") << 0 << std::flush)) {
        prctl(PR_SET_DUMPABLE, 0);
    }
}

}  // namespace

std::expected<std::vector<std::string>, std::string> parse_secrets(std::string_view text) {
    std::vector<std::string> secrets;
    text = routing::without_byte_order_mark(text);
    for (std::size_t number = 1; !text.empty(); ++number) {
        const std::string_view line = routing::strip(take_line(text));
        if (line.empty() || line.starts_with('#')) {
            continue;
        }
        if (!routing::is_printable_utf8(line)) {
            return std::unexpected(std::format("line {} is {}", number, kNotPrintableUtf8));
        }
        if (line.size() < kSecretBytesMin || line.size() > kSecretBytesMax ||
            std::ranges::any_of(line, [](char c) { return c <= ' ' || c > '~'; })) {
            return std::unexpected("line " + std::to_string(number) +
                                   " is not a valid secret; allowed: 32 to 256 ASCII characters "
                                   "without spaces, as from openssl rand -hex 32");
        }
        secrets.emplace_back(line);
    }
    if (secrets.empty() || secrets.size() > kSecretsMax) {
        return std::unexpected("the file has " + std::to_string(secrets.size()) +
                               " secrets; allowed: 1 to " + std::to_string(kSecretsMax));
    }
    return secrets;
}

std::expected<Config, ConfigError> with_secrets(Config config) {
    if (!config.tenants.empty() || !config.cluster.keyring.empty() ||
        std::ranges::any_of(config.ports, &PortConfig::wants_tags)) {
        keep_memory_out_of_core_dumps();
    }
    ConfigError errors;
    std::map<std::string, std::string> tenant_of;  // by secret
    for (TenantConfig& tenant : config.tenants) {
        const auto fail = [&](const std::string& why) {
            errors.text += config.path + ":" + std::to_string(tenant.line.number) + ": [tenant " +
                           tenant.name + "] secret_file = " + tenant.secret_file + ": " + why +
                           "\n";
        };
        auto secrets = read_private_file(tenant.secret_file).and_then(parse_secrets);
        if (!secrets) {
            fail(secrets.error());
            continue;
        }
        tenant.secrets = std::move(*secrets);
        for (const std::string& secret : tenant.secrets) {
            if (const auto [first, is_new] = tenant_of.emplace(secret, tenant.name); !is_new) {
                fail("tenant " + first->second + " has one of these secrets already");
            }
        }
    }
    if (!errors.text.empty()) {
        return std::unexpected(errors);
    }
    return config;
}

}  // namespace posthaste::controlplane
