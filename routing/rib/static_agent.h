// SPDX-License-Identifier: BSD-3-Clause
// What a static agent keeps of its own registers. Used by the Rib only. Pure.
#pragma once

#include "routing/rib/rib.h"

namespace posthaste::routing {

// Whether a registration comes from the configured endpoint of a static agent. If the agent has an
// adjacency, its MAC is stored there and not compared.
[[nodiscard]] inline bool same_place(const Endpoint& known, const Endpoint& seen) noexcept {
    return known.port == seen.port && known.ip == seen.ip && known.udp_port == seen.udp_port &&
           (known.adjacency != kNoAdjacency || known.mac == seen.mac);
}

// For such a registration. True: workers must learn of the change.
[[nodiscard]] inline bool take_session(Registration& held, const Registration& wanted) noexcept {
    const bool changes = held.credentials.session != wanted.credentials.session ||
                         held.endpoint.source != wanted.endpoint.source;
    held.credentials.session = wanted.credentials.session;
    held.credentials.secret = wanted.credentials.secret;
    held.endpoint.source = wanted.endpoint.source;
    return changes;
}

// The ini file and operators do not know which of the port's addresses the agent uses.
inline void keep_source(const Registration& held, Registration& wanted) noexcept {
    if (wanted.origin != Origin::registered && same_place(held.endpoint, wanted.endpoint)) {
        wanted.endpoint.source = held.endpoint.source;
    }
}

}  // namespace posthaste::routing
