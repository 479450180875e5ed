// SPDX-License-Identifier: BSD-3-Clause
#include "routing/base/agent_id.h"

#include "routing/base/hex_text.h"
#include "routing/base/text.h"

namespace posthaste::routing {

namespace {

constexpr bool is_dash_position(std::size_t i) noexcept {
    return i == 8 || i == 13 || i == 18 || i == 23;
}

}  // namespace

std::optional<AgentId> AgentId::from_text(std::string_view text) noexcept {
    if (text.size() != 36) {
        return std::nullopt;
    }
    AgentId id;
    std::size_t at = 0;
    for (std::uint8_t& byte : id.bytes) {
        if (is_dash_position(at) && text[at++] != '-') {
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
    std::string text;
    text.reserve(36);
    for (const std::uint8_t byte : bytes) {
        if (is_dash_position(text.size())) {
            text.push_back('-');
        }
        append_hex(text, byte);
    }
    return text;
}

}  // namespace posthaste::routing
