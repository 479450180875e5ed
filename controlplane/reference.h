// SPDX-License-Identifier: BSD-3-Clause
// What the program prints about itself as JSON, without a running router. The pages in
// tools/docs/reference/ are made from it.
#pragma once

#include "controlplane/command/protocol.h"

namespace posthaste::controlplane {

// describe_commands(), and for each command `monitor`: whether the monitor socket takes it.
[[nodiscard]] Json command_reference();

// [{code, severity, cause, fails: [check]}]
[[nodiscard]] Json finding_reference();

// {refusals, bond_members: [{name, meaning}], drops: [{name, meaning, error|null}],
//  slow_path: [{name, meaning, counts_for_share}], tables: [{name, key, entries, effect}],
//  limits: [{name, key|null, capacity|null, note, effect}]}
[[nodiscard]] Json reason_reference();

}  // namespace posthaste::controlplane
