// SPDX-License-Identifier: BSD-3-Clause
// render: formats the `data` or `error` of an answer as text. Pure.
#pragma once

#include <span>
#include <string>

#include "controlplane/command/protocol.h"
#include "tools/ctl/views.h"

namespace posthaste::tools {

using controlplane::Json;

// Lists of objects become tables: numbers are aligned to the right, and totals are added if the
// view has them. Objects become lines of key and value. `wide` prints all columns, those of the
// view first. Ends with a newline.
[[nodiscard]] std::string render(const View& view, const Json& data, bool wide);

// One event as one line: time (UTC), event, object.
[[nodiscard]] std::string event_line(const Json& event);

// One line for the message, and one for each detail.
[[nodiscard]] std::string render_error(const Json& error);

}  // namespace posthaste::tools
