// SPDX-License-Identifier: BSD-3-Clause
// Finds the syntax of other pattern languages that Hyperscan accepts with another meaning. Pure.
#pragma once

#include "controlplane/policy/rule_mistake.h"

namespace posthaste::controlplane {

[[nodiscard]] MaybeRuleMistake find_dialect_mistake(const RuleElements& rule);

}  // namespace posthaste::controlplane
