// SPDX-License-Identifier: BSD-3-Clause
#include "tools/ctl/payload.h"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <format>
#include <memory>

#include "controlplane/command/protocol.h"

namespace posthaste::tools {

namespace {

struct CloseFile {
    void operator()(std::FILE* file) const { std::fclose(file); }
};

bool is_hex(const std::string& word) {
    return !word.empty() && word.size() % 2 == 0 &&
           word.find_first_not_of("0123456789abcdefABCDEF") == std::string::npos;
}

std::expected<std::string, std::string> read_as_hex(const std::string& path, bool may_cut) {
    const std::unique_ptr<std::FILE, CloseFile> file(std::fopen(path.c_str(), "rb"));
    std::string bytes(controlplane::kPayloadBytesMax + (may_cut ? 0 : 1), '\0');
    if (file != nullptr) {
        bytes.resize(std::fread(bytes.data(), 1, bytes.size(), file.get()));
    }
    if (file == nullptr || std::ferror(file.get()) != 0) {
        return std::unexpected(
            path + " is neither hexadecimal nor a readable file: " + std::strerror(errno));
    }
    if (bytes.empty()) {
        return std::unexpected(path + " is empty");
    }
    if (bytes.size() > controlplane::kPayloadBytesMax) {
        return std::unexpected(path + " has more than " +
                               std::to_string(controlplane::kPayloadBytesMax) +
                               " bytes, the maximum that the router can test");
    }
    std::string digits;
    for (const unsigned char byte : bytes) {
        digits += std::format("{:02x}", byte);
    }
    return digits;
}

// Of the words that are neither an option nor the value of one, finds that behind the first
// `skipped`.
std::vector<std::string>::iterator find_payload(std::vector<std::string>& words, int skipped) {
    auto word = words.begin() + 2;
    while (word != words.end() && (word->starts_with("--") || skipped-- > 0)) {
        const bool has_value = *word == "--port" || *word == "--capability" ||
                               *word == "--from-port" || *word == "--to-port";
        word += has_value && word + 1 != words.end() ? 2 : 1;
    }
    return word;
}

}  // namespace

std::expected<std::vector<std::string>, std::string> load_payload(std::vector<std::string> words) {
    if (words.size() < 3 || words[0] != "policy" || (words[1] != "test" && words[1] != "explain")) {
        return words;
    }
    const bool explains = words[1] == "explain";
    const auto payload = find_payload(words, explains ? 2 : 0);
    if (payload == words.end() || is_hex(*payload)) {
        return words;
    }
    auto digits = read_as_hex(*payload, !explains);
    if (!digits) {
        return std::unexpected(std::move(digits.error()));
    }
    *payload = std::move(*digits);
    return words;
}

}  // namespace posthaste::tools
