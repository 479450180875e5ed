// SPDX-License-Identifier: BSD-3-Clause
// DropChoice: the dropped frames that the argument of --drop selects.
#pragma once

#include <optional>
#include <string_view>

#include "routing/frame/drop.h"

namespace posthaste::controlplane {

// If both are none, it selects all dropped frames.
struct DropChoice {
    routing::Drop reason = routing::Drop::none;
    routing::ErrorCode error = routing::ErrorCode::none;  // all reasons that have this error

    friend bool operator==(const DropChoice&, const DropChoice&) = default;
};

// Takes "any", a drop reason, or an error as agents report it: unknown-agent, "unknown agent" or
// UnknownAgent. The exact name of a reason selects only that reason.
[[nodiscard]] std::optional<DropChoice> drop_choice_of(std::string_view text);

}  // namespace posthaste::controlplane
