// SPDX-License-Identifier: BSD-3-Clause
// Parameters that the commands of several modules have.
#pragma once

#include <array>

#include "controlplane/command/command_tree.h"

namespace posthaste::controlplane {

inline constexpr Parameter kAgent{"agent", ValueKind::agent, Need::required, "UUID of the agent."};

inline constexpr std::array kAgentOnly{kAgent};

inline constexpr Parameter kLimit{
    "limit", ValueKind::number, Need::optional, "Number of rows, 1 to 1000. Default: 100."};

inline constexpr Parameter kAfter{
    "after", ValueKind::cursor, Need::optional, "Cursor from the previous page (next)."};

inline constexpr Parameter kOfPort{
    "port", ValueKind::port, Need::optional, "Only rows of this port."};

inline constexpr std::array kPageOptions{kLimit, kAfter};

inline constexpr std::array kPortPageOptions{kLimit, kAfter, kOfPort};

[[nodiscard]] inline Page page_of(const Arguments& arguments) {
    return {.limit = arguments.number("limit", kPageDefault),
            .after = arguments.text("after"),
            .port = arguments.text("port"),
            .router = arguments.text("router")};
}

}  // namespace posthaste::controlplane
