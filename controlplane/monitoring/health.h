// SPDX-License-Identifier: BSD-3-Clause
// Judges the state of a router, for `posthastectl check` and the status page. Pure.
#pragma once

#include "controlplane/command/protocol.h"

namespace posthaste::controlplane {

// `snapshot` is that of Operations::snapshot(), `rates` the answer of `show rates`. Returns the
// answer of Operations::check().
[[nodiscard]] Json judge_health(const Json& snapshot, const Json& rates);

}  // namespace posthaste::controlplane
