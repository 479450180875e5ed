// SPDX-License-Identifier: BSD-3-Clause
// RuleMistake: a part of a valid expression that probably does not mean what its author intended.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "controlplane/policy/rule_elements.h"

namespace posthaste::controlplane {

struct RuleMistake {
    std::string_view part;   // of the expression
    std::string cause;       // printable ASCII
    std::string fix;         // printable ASCII
    std::string escape;      // a longer form of `part` that matches the same and is no mistake
    std::string intended{};  // the whole expression with the fix applied; empty: unknown
};

using MaybeRuleMistake = std::optional<RuleMistake>;

// A mistake at a punctuation character that a backslash marks as intended.
[[nodiscard]] inline RuleMistake punctuation_mistake(const RuleElement& element,
                                                     std::string_view cause,
                                                     std::string_view fix,
                                                     std::string intended = {}) {
    return {element.text,
            std::string(cause),
            std::string(fix),
            "\\" + std::string(element.text),
            std::move(intended)};
}

}  // namespace posthaste::controlplane
