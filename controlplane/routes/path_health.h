// SPDX-License-Identifier: BSD-3-Clause
// The health check of the fabric. RouteCommands::report() has its values.
#pragma once

#include <span>

#include "controlplane/core/health_findings.h"

namespace posthaste::controlplane {

extern const std::span<const FindingKind> kPathFindings;

// Gives each other router at most one finding.
void judge_paths(const Json& snapshot, HealthFindings& found);

}  // namespace posthaste::controlplane
