// SPDX-License-Identifier: BSD-3-Clause
// The rules of the [tenant] sections, in the form that routing/access compiles. Pure.
#pragma once

#include <string>
#include <vector>

#include "controlplane/config/config.h"
#include "routing/access/access_rules.h"

namespace posthaste::controlplane {

// FILE:LINE
[[nodiscard]] std::string place_of(const Config& config, FileLine line);

[[nodiscard]] std::vector<routing::AccessRule> access_rules_of(const Config& config);

}  // namespace posthaste::controlplane
