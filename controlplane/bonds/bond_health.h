// SPDX-License-Identifier: BSD-3-Clause
// The health checks of bonds. BondsModule::report() has their values.
#pragma once

#include <array>

#include "controlplane/core/health_findings.h"

namespace posthaste::controlplane {

extern const std::array<FindingKind, 2> kBondFindings;

void judge_bonds(const Json& snapshot, HealthFindings& found);

}  // namespace posthaste::controlplane
