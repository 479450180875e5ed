// SPDX-License-Identifier: BSD-3-Clause
// Reads a small file with keys or secrets.
#pragma once

#include <string>
#include <tl/expected.hpp>

namespace posthaste::controlplane {

// It must be a regular file of 16 KiB at most, to which only its owner has access. A read-only
// mount below /run/secrets may have any mode. The error does not repeat the path.
[[nodiscard]] tl::expected<std::string, std::string> read_private_file(const std::string& path);

}  // namespace posthaste::controlplane
