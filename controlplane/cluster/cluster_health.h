// SPDX-License-Identifier: BSD-3-Clause
// The health check of the cluster's members. ClusterModule::report() has its values.
#pragma once

#include <span>

#include "controlplane/core/health_findings.h"

namespace posthaste::controlplane {

extern const std::span<const FindingKind> kClusterFindings;

void judge_cluster(const Json& snapshot, HealthFindings& found);

}  // namespace posthaste::controlplane
