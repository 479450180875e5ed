// SPDX-License-Identifier: BSD-3-Clause
// The verdict of an access rule as a line of a trace. Pure.
#pragma once

#include <string>

#include "dataplane/burst/access_note.h"
#include "routing/access/access_rules.h"

namespace posthaste::controlplane {

// The name of a tenant; or "@anonymous"; or "@unknown" for one that this router does not have.
[[nodiscard]] std::string tenant_text(const routing::AccessRules& rules,
                                      routing::TenantIndex tenant);

// For example "shop to billing: refused by router.ini:14".
[[nodiscard]] std::string text_of(const dataplane::AccessNote& note,
                                  const routing::AccessRules& rules);

}  // namespace posthaste::controlplane
