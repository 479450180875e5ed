// SPDX-License-Identifier: BSD-3-Clause
// Ids of agents by number: valid UUIDs that differ in their last four bytes, where the number is.
#pragma once

#include <cstdint>
#include <cstring>

#include "routing/base/agent_id.h"

namespace posthaste::support {

[[nodiscard]] inline routing::AgentId numbered_id(std::uint32_t number) {
    routing::AgentId id{{0x10, 0, 0, 0, 0, 0, 0x40, 0, 0x80}};
    std::memcpy(id.bytes.data() + 12, &number, sizeof number);
    return id;
}

}  // namespace posthaste::support
