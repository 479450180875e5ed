// SPDX-License-Identifier: BSD-3-Clause
// Term: the name under which operators see a value of an enum, and its meaning for the reference.
#pragma once

#include <array>
#include <cstddef>
#include <string_view>

namespace posthaste::routing {

struct Term {
    std::string_view name;
    std::string_view meaning;
};

template <typename Row, std::size_t count>
[[nodiscard]] constexpr std::array<std::string_view, count> term_names(const Row (&rows)[count]) {
    std::array<std::string_view, count> names;
    for (std::size_t i = 0; i < count; ++i) {
        names[i] = rows[i].name;
    }
    return names;
}

}  // namespace posthaste::routing
