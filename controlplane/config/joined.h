// SPDX-License-Identifier: BSD-3-Clause
// joined(): a list as text, for messages and configuration values.
#pragma once

#include <functional>
#include <ranges>
#include <string>
#include <string_view>

namespace posthaste::controlplane {

// `text_of` gives the text of an item, such as a member or a function's result.
template <std::ranges::input_range Items, typename TextOf = std::identity>
[[nodiscard]] std::string joined(Items&& items,
                                 std::string_view separator = ", ",
                                 TextOf text_of = {}) {
    return items | std::views::transform(text_of) | std::views::join_with(separator) |
           std::ranges::to<std::string>();
}

}  // namespace posthaste::controlplane
