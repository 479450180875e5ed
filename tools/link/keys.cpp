// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/keys.h"

#include <fcntl.h>
#include <sys/file.h>

#include <cerrno>

namespace posthaste::link {

tl::expected<ph_key, std::string> read_key(const std::string& file) {
    std::string cause;
    const ph_identity identity{
        .key_file = file.empty() ? nullptr : file.c_str(),
        .notify =
            [](void* to, ph_error, const char* text) { *static_cast<std::string*>(to) = text; },
        .context = &cause};
    ph_key key{};
    if (!ph_key_open(&identity, &key)) {
        return tl::unexpected(
            cause.find(';') != cause.npos
                ? cause
                : cause + "; name a key file, or a new one in a folder that you may write to");
    }
    return key;
}

tl::expected<Keys, std::string> Keys::open(const std::string& file, bool may_share) {
    const auto key = read_key(file);
    if (!key) {
        return tl::unexpected(key.error());
    }
    Keys keys{.own = *key,
              .lock = controlplane::Descriptor(::open(file.c_str(), O_RDONLY | O_CLOEXEC))};
    const bool is_taken =
        ::flock(keys.lock.get(), (may_share ? LOCK_EX : LOCK_SH) | LOCK_NB) != 0 &&
        errno == EWOULDBLOCK;
    if (!is_taken || !may_share) {
        return keys;
    }
    return read_key("").map([&](const ph_key& own) { return Keys{.own = own, .owner = *key}; });
}

}  // namespace posthaste::link
