// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/identity/secret_files.h"

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <format>
#include <fstream>
#include <map>

#include "controlplane/config/access_defaults.h"
#include "controlplane/config/private_file.h"
#include "controlplane/config/saved_text.h"
#include "controlplane/config/socket_defaults.h"
#include "controlplane/files/descriptor.h"
#include "controlplane/files/write.h"
#include "controlplane/process/log.h"
#include "routing/base/text.h"

namespace posthaste::controlplane {

namespace {

constexpr std::size_t kSecretBytesMin = 32;
constexpr std::size_t kSecretBytesMax = 256;
constexpr std::size_t kSecretsMax = 4;
constexpr std::size_t kNewSecretRandomBytes = 32;

// Copies of a secret may be anywhere in the heap and the stacks, also inside libcrypto. See
// core(5). A process that is not dumpable loses access to its own files in /proc, which drivers
// need.
void keep_memory_out_of_core_dumps() {
    if (!(std::ofstream("/proc/self/coredump_filter") << 0 << std::flush)) {
        prctl(PR_SET_DUMPABLE, 0);
    }
}

std::string secret_error_line(const Config& config,
                              const TenantConfig& tenant,
                              const std::string& why) {
    if (!has_file(config)) {
        return std::format("posthaste: --secret-file {}: {}\n", tenant.secret_file, why);
    }
    return std::format("{}:{}: [tenant {}] secret_file = {}: {}\n",
                       config.path,
                       tenant.line.number,
                       tenant.name,
                       tenant.secret_file,
                       why);
}

const TenantConfig* find_default_tenant(const Config& config) {
    const auto found = std::ranges::find(config.tenants, kDefaultTenant, &TenantConfig::name);
    return found == config.tenants.end() ? nullptr : &*found;
}

// A dangling symbolic link counts as a file: its target may be on a disk that is not mounted.
bool lacks_secret_file(const TenantConfig& tenant) {
    struct stat about {};

    return ::lstat(tenant.secret_file.c_str(), &about) != 0 && errno == ENOENT;
}

std::string secret_folder(const std::string& path) {
    return std::filesystem::path(path).parent_path();
}

std::expected<void, std::string> may_create_secret(const Config& config,
                                                   const Config* running,
                                                   const std::string& path) {
    if (config.cluster.address || (running != nullptr && running->cluster.address)) {
        return std::unexpected(
            "the file does not exist, and the routers of a cluster must share one; copy it from "
            "another router, or create it for all of them with: (umask 077; openssl rand -hex 32 "
            "> FILE)");
    }
    if (running != nullptr && find_default_tenant(*running) != nullptr) {
        return std::unexpected(
            "the file does not exist, and a new secret would lock out the tenant's agents; restore "
            "the file, or restart the router to create a new secret");
    }
    const std::string folder = secret_folder(path);
    if (::access(folder.c_str(), W_OK | X_OK) != 0) {
        const int error = errno;
        return std::unexpected(
            error == ENOENT
                ? std::format("cannot create the file: {} does not exist; create the directory, or "
                              "name another file",
                              folder)
                : std::format("cannot create the file in {}: {}; make the directory writable for "
                              "uid {} (in a container, mount a volume), or name another file",
                              folder,
                              std::strerror(error),
                              ::geteuid()));
    }
    return {};
}

// False: errno tells why. NFS lacks RENAME_NOREPLACE, and some other file systems lack hard links.
bool name_without_replacing(const std::string& from, const std::string& to) {
    return ::renameat2(AT_FDCWD, from.c_str(), AT_FDCWD, to.c_str(), RENAME_NOREPLACE) == 0 ||
           (errno != EEXIST && ::link(from.c_str(), to.c_str()) == 0);
}

// The file gets its name only when it is complete. Of several routers that start at once, one
// succeeds, and the others use its file.
std::expected<void, std::string> create_secret(const std::string& path) {
    const auto failure = [](int error) {
        return std::unexpected(std::format("cannot create the file: {}", std::strerror(error)));
    };
    std::array<unsigned char, kNewSecretRandomBytes> random{};
    if (::getentropy(random.data(), random.size()) != 0) {
        return failure(errno);
    }
    std::string text;
    for (const unsigned byte : random) {
        text += std::format("{:02x}", byte);
    }
    std::string temporary = path + ".XXXXXX";
    const Descriptor file(::mkostemp(temporary.data(), O_CLOEXEC));
    if (!file.is_open()) {
        return failure(errno);
    }
    const bool is_created = ::fchmod(file.get(), S_IRUSR | S_IWUSR) == 0 &&
                            write_all(file.get(), text + '\n') && ::fsync(file.get()) == 0 &&
                            name_without_replacing(temporary, path);
    const int error = errno;
    ::unlink(temporary.c_str());
    if (!is_created && error != EEXIST) {
        return failure(error);
    }
    // Agents will get this secret, so a loss of power must not take its name away.
    const Descriptor folder(::open(secret_folder(path).c_str(), O_RDONLY | O_CLOEXEC));
    if (folder.is_open() && ::fsync(folder.get()) != 0 && errno != EINVAL) {
        return failure(errno);
    }
    if (is_created) {
        log_notice(std::format("tenant {}: created a new secret in {}", kDefaultTenant, path));
    }
    return {};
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
            errors.text += secret_error_line(config, tenant, why);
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

std::expected<Config, ConfigError> with_default_secret_file(const Config* running, Config config) {
    const TenantConfig* const tenant = find_default_tenant(config);
    if (tenant == nullptr || !lacks_secret_file(*tenant)) {
        return config;
    }
    const std::string& path = tenant->secret_file;
    const auto created =
        may_create_secret(config, running, path).and_then([&path] { return create_secret(path); });
    if (!created) {
        return std::unexpected(
            ConfigError{.text = secret_error_line(config, *tenant, created.error())});
    }
    return config;
}

std::expected<std::string, ConfigError> check_secrets(Config config) {
    std::string note;
    ConfigError errors;
    if (const TenantConfig* const tenant = find_default_tenant(config);
        tenant != nullptr && lacks_secret_file(*tenant)) {
        if (const auto may = may_create_secret(config, nullptr, tenant->secret_file); !may) {
            errors.text = secret_error_line(config, *tenant, may.error());
        }
        note = tenant->secret_file + " does not exist yet; the router creates it when it starts\n";
        config.tenants.erase(config.tenants.begin() + (tenant - config.tenants.data()));
    }
    if (const auto read = with_secrets(std::move(config)); !read) {
        errors.text += read.error().text;
    }
    if (!errors.text.empty()) {
        return std::unexpected(errors);
    }
    return note;
}

std::string default_secret_file(const Config& config) {
    const TenantConfig* const tenant = find_default_tenant(config);
    return tenant == nullptr ? "" : tenant->secret_file;
}

}  // namespace posthaste::controlplane
