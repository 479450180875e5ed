// SPDX-License-Identifier: BSD-3-Clause
// Entries in the table of agents and routes, which has [agents] agents_max. An agent that is
// attached here and also has a route takes one entry.
#pragma once

#include <cstddef>

#include "controlplane/config/config.h"
#include "controlplane/routes/static_changes.h"
#include "routing/rib/rib.h"

namespace posthaste::controlplane {

// Entries in use after a reload to `next`: agents and routes of the file, and those that others
// added. Looks up only the ids that change. Control thread only.
[[nodiscard]] std::size_t places_after(const routing::Rib& rib,
                                       const Config& next,
                                       const StaticChanges& changes);

}  // namespace posthaste::controlplane
