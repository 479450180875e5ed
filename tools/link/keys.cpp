// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/keys.h"

#include <fcntl.h>

#include <filesystem>

#include "tools/daemon/log.h"

namespace posthaste::link {

std::expected<ph_key, std::string> read_key(const std::string& file) {
    std::string cause;
    const ph_identity identity{
        .key_file = file.empty() ? nullptr : file.c_str(),
        .notify =
            [](void* to, ph_error, const char* text) { *static_cast<std::string*>(to) = text; },
        .context = &cause};
    std::error_code error;
    const bool is_new = !file.empty() && !std::filesystem::exists(file, error);
    ph_key key{};
    if (!ph_key_open(&identity, &key)) {
        return std::unexpected(
            with_cure(cause, "specify an existing key file, or a new one in a writable directory"));
    }
    if (is_new) {
        say("created a new private key in " + std::filesystem::absolute(file, error).string() +
            "; if you meant an existing key, delete this one and give the full path");
    }
    return key;
}

std::expected<Keys, std::string> Keys::open(const std::string& file, Claim claim) {
    const auto key = read_key(file);
    if (!key) {
        return std::unexpected(key.error());
    }
    // Locks for reading do not exclude each other, but each process can see those of the others.
    Keys keys{.own = *key,
              .lock = controlplane::Descriptor(::open(file.c_str(), O_RDONLY | O_CLOEXEC))};

    struct flock own {
        .l_type = F_RDLCK
    };

    struct flock other {
        .l_type = F_WRLCK
    };

    const bool is_taken = ::fcntl(keys.lock.get(), F_OFD_SETLK, &own) == 0 &&
                          ::fcntl(keys.lock.get(), F_OFD_GETLK, &other) == 0 &&
                          other.l_type != F_UNLCK;
    if (file.empty() || claim == Claim::always || (claim == Claim::if_free && !is_taken)) {
        return keys;
    }
    return read_key("").transform(
        [&](const ph_key& made) { return Keys{.own = made, .owner = *key}; });
}

}  // namespace posthaste::link
