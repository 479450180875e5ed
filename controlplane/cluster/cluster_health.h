// SPDX-License-Identifier: BSD-3-Clause
// The health check of the cluster's members. ClusterModule::report() has its values.
#pragma once

#include <span>
#include <string_view>

#include "controlplane/core/health_findings.h"

namespace posthaste::controlplane {

inline constexpr std::string_view kClaimsRefusedText =
    "claims of other routers are refused for lack of capacity, so some of their agents are unknown "
    "here; raise [cluster] claims_max, and give it the same value at all routers";

extern const std::span<const FindingKind> kClusterFindings;

void judge_cluster(const Json& snapshot, HealthFindings& found);

}  // namespace posthaste::controlplane
