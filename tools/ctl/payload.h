// SPDX-License-Identifier: BSD-3-Clause
// load_payload: replaces the FILE of "policy test" and "policy explain" by hexadecimal digits,
// since the router does not read the operators' files.
#pragma once

#include <expected>
#include <string>
#include <vector>

namespace posthaste::tools {

// Other commands are unchanged, and so is a word of hexadecimal digits. A file with such a name is
// written ./NAME. `policy test` gets the first kPayloadBytesMax bytes of a longer file, and `policy
// explain` refuses it. The error is one sentence.
[[nodiscard]] std::expected<std::vector<std::string>, std::string> load_payload(
    std::vector<std::string> words);

}  // namespace posthaste::tools
