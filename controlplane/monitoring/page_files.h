// SPDX-License-Identifier: BSD-3-Clause
// The files of the status page. The build copies them from page/ into the program.
#pragma once

#include <span>
#include <string_view>

namespace posthaste::controlplane {

struct PageFile {
    std::string_view path;
    const char* type;
    std::string_view text;
};

[[nodiscard]] std::span<const PageFile> page_files() noexcept;

}  // namespace posthaste::controlplane
