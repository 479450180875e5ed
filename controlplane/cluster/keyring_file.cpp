// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/cluster/keyring_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>

#include "controlplane/config/private_file.h"
#include "controlplane/config/saved_text.h"
#include "controlplane/files/descriptor.h"
#include "controlplane/files/write.h"
#include "gossip/seal/keyring.h"
#include "routing/base/text.h"

namespace posthaste::controlplane {

namespace {

constexpr std::string_view kKeyringComment =
    "# Keys of the cluster, the primary first. Rewritten when keys change.\n";

std::string failure(const ReplaceError& failed) {
    using Step = ReplaceError::Step;
    const char* const what = failed.step == Step::create  ? "create"
                             : failed.step == Step::write ? "write"
                                                          : "replace";
    return "keyring " + failed.path + ": cannot " + what +
           " the file: " + std::strerror(failed.error);
}

// Syncs the directory, so that the new name of the file is on disk too.
void sync_folder(const std::string& path) {
    const std::size_t slash = path.rfind('/');
    const std::string folder = slash == std::string::npos ? "." : path.substr(0, slash + 1);
    const Descriptor opened(::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (opened.is_open()) {
        ::fsync(opened.get());
    }
}

}  // namespace

std::expected<std::vector<std::string>, std::string> parse_keyring(std::string_view text,
                                                                   const std::string& path) {
    std::vector<std::string> keys;
    text = routing::without_byte_order_mark(text);
    for (std::size_t number = 1; !text.empty(); ++number) {
        std::string_view line = take_line(text);
        line = routing::strip(line.substr(0, line.find('#')));
        if (line.empty()) {
            continue;
        }
        const auto wrong = [&](const std::string& why) {
            return std::unexpected("keyring " + path + ":" + std::to_string(number) + ": " + why);
        };
        const auto key = gossip::seal::key_of_text(line);
        if (!key && !routing::is_printable_utf8(line)) {
            return wrong(std::string(kNotPrintableUtf8) + ".");
        }
        if (!key) {
            return wrong("not a key; allowed: 16, 24 or 32 bytes in standard base64.");
        }
        if (std::ranges::find(keys, *key) != keys.end()) {
            return wrong("duplicate key; allowed: each key once.");
        }
        if (keys.size() == gossip::seal::kKeysMax) {
            return wrong("too many keys; allowed: " + std::to_string(gossip::seal::kKeysMax) + ".");
        }
        keys.push_back(*key);
    }
    if (keys.empty()) {
        return std::unexpected("keyring " + path +
                               ": the file contains no key; allowed: one key per line in standard "
                               "base64, or no keyring in [cluster].");
    }
    return keys;
}

std::expected<std::vector<std::string>, std::string> read_keyring(const std::string& path) {
    const auto text = read_private_file(path, PrivateFile::keyring);
    if (!text) {
        return std::unexpected("keyring " + path + ": " + text.error());
    }
    return parse_keyring(*text, path);
}

std::string keyring_text(std::span<const std::string> keys) {
    std::string text(kKeyringComment);
    for (const std::string& key : keys) {
        text += gossip::seal::key_text(key) + "\n";
    }
    return text;
}

std::expected<void, std::string> write_keyring(const std::string& path,
                                               std::span<const std::string> keys) {
    if (const auto replaced = replace_file(path, keyring_text(keys)); !replaced) {
        return std::unexpected(failure(replaced.error()));
    }
    sync_folder(path);
    return {};
}

}  // namespace posthaste::controlplane
