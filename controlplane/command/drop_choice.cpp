// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/command/drop_choice.h"

#include <algorithm>
#include <span>
#include <string>

#include "controlplane/config/saved_text.h"

namespace posthaste::controlplane {

namespace {

std::string letters_of(std::string_view name) {
    std::string letters = lower_case(name);
    std::erase_if(letters, [](char c) { return c == '-' || c == '_' || c == ' '; });
    return letters;
}

}  // namespace

std::optional<DropChoice> drop_choice_of(std::string_view text) {
    using routing::DropReason;
    if (text == "any") {
        return DropChoice{};
    }
    const auto reasons = std::span(routing::kDropReasons).subspan(1);
    if (const auto exact = std::ranges::find(reasons, text, &DropReason::name);
        exact != reasons.end()) {
        return DropChoice{.reason = exact->drop};
    }
    const std::string letters = letters_of(text);
    for (std::size_t code = 1; code < routing::kErrorNames.size(); ++code) {
        const auto error = static_cast<routing::ErrorCode>(code);
        if (letters_of(routing::kErrorNames[code]) == letters) {
            // An error that no reason has is an answer to a request.
            return std::ranges::count(reasons, error, &DropReason::error) > 0
                       ? DropChoice{.error = error}
                       : DropChoice{.reason = routing::Drop::control_refused};
        }
    }
    for (const DropReason& reason : reasons) {
        if (letters_of(reason.name) == letters) {
            return DropChoice{.reason = reason.drop};
        }
    }
    return std::nullopt;
}

}  // namespace posthaste::controlplane
