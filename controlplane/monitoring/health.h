// SPDX-License-Identifier: BSD-3-Clause
// Runs the health checks of all modules, and gives their findings the form of each answer. Pure.
#pragma once

#include <span>

#include "controlplane/command/outcome.h"
#include "controlplane/core/health_findings.h"

namespace posthaste::controlplane {

// `snapshot` has the reports of all modules.
[[nodiscard]] HealthFindings judge_health(std::span<const HealthCheck> checks,
                                          const Json& snapshot);

// The answer of `check`.
[[nodiscard]] Json check_answer(const HealthFindings& found,
                                const Json& snapshot,
                                bool is_strict = false);

// The answer of /readyz. An error has the code and text of the worst finding that fails readiness.
[[nodiscard]] Outcome readiness_of(const HealthFindings& found);

// For the metric: [{code, count: {SEVERITY: findings}}], with a row for each of `kinds`.
[[nodiscard]] Json findings_by_code(std::span<const FindingKind> kinds,
                                    const HealthFindings& found);

}  // namespace posthaste::controlplane
