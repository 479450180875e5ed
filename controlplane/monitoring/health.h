// SPDX-License-Identifier: BSD-3-Clause
// Judges the state of a router, for `posthastectl check` and the status page. Pure.
#pragma once

#include <span>

#include "controlplane/core/module_interface.h"

namespace posthaste::controlplane {

// `snapshot` is that of MonitoringModule::snapshot(). Returns the answer of `check`.
[[nodiscard]] Json judge_health(std::span<const HealthCheck> checks, const Json& snapshot);

}  // namespace posthaste::controlplane
