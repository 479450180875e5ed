// SPDX-License-Identifier: BSD-3-Clause
// The ids of agents, and their form in the client library.
#pragma once

#include <posthaste.h>

#include <bit>

#include "routing/base/agent_id.h"

namespace posthaste::link {

using Id = routing::AgentId;

[[nodiscard]] inline Id id_of(const ph_id& id) {
    return std::bit_cast<Id>(id);
}

[[nodiscard]] inline ph_id for_library(const Id& id) {
    return std::bit_cast<ph_id>(id);
}

}  // namespace posthaste::link
