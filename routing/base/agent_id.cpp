// SPDX-License-Identifier: BSD-3-Clause
#include "routing/base/agent_id.h"

#include <format>

#include "routing/base/big_endian.h"
#include "routing/base/text.h"

namespace posthaste::routing {

std::optional<AgentId> AgentId::from_text(std::string_view text) noexcept {
    if (text.size() != 36) {
        return std::nullopt;
    }
    AgentId id;
    std::size_t at = 0;
    for (std::uint8_t& byte : id.bytes) {
        const bool follows_dash = at == 8 || at == 13 || at == 18 || at == 23;
        if (follows_dash && text[at++] != '-') {
            return std::nullopt;
        }
        const auto value = hex_byte(text.substr(at, 2));
        if (!value) {
            return std::nullopt;
        }
        byte = *value;
        at += 2;
    }
    return id;
}

std::string AgentId::to_text() const {
    return std::format("{:08x}-{:04x}-{:04x}-{:04x}-{:04x}{:08x}",
                       read_u32(bytes, 0),
                       read_u16(bytes, 4),
                       read_u16(bytes, 6),
                       read_u16(bytes, 8),
                       read_u16(bytes, 10),
                       read_u32(bytes, 12));
}

}  // namespace posthaste::routing
