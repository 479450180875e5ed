// SPDX-License-Identifier: BSD-3-Clause
// The syntax of the addresses on which the router, its HTTP server, the gate and the link listen.
#pragma once

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace posthaste::routing {

struct ListenText {
    static constexpr std::string_view kAllAddresses = "*";  // of both IP families

    std::string_view host;
    std::optional<std::string_view> port{};

    // HOST, HOST:PORT, IPv6, [IPv6] or [IPv6]:PORT. :PORT is *:PORT, and PORT is 127.0.0.1:PORT.
    [[nodiscard]] static ListenText split(std::string_view word) {
        if (!word.empty() && word.find_first_not_of("0123456789") == std::string_view::npos) {
            return {"127.0.0.1", word};
        }
        if (word.starts_with('[') && word.ends_with(']')) {
            return {word.substr(1, word.size() - 2)};
        }
        if (const std::size_t end = word.find("]:");
            word.starts_with('[') && end != std::string_view::npos) {
            return {word.substr(1, end - 1), word.substr(end + 2)};
        }
        if (std::ranges::count(word, ':') == 1) {
            const std::size_t colon = word.find(':');
            return {colon == 0 ? kAllAddresses : word.substr(0, colon), word.substr(colon + 1)};
        }
        return {word};
    }

    // `otherwise` if the text has no port; nullopt if it is no number up to 65535.
    [[nodiscard]] std::optional<std::uint16_t> port_or(
        std::optional<std::uint16_t> otherwise) const {
        if (!port) {
            return otherwise;
        }
        std::uint16_t number = 0;
        const char* const end = port->data() + port->size();
        const auto [stop, error] = std::from_chars(port->data(), end, number);
        return error == std::errc{} && stop == end ? std::optional(number) : std::nullopt;
    }
};

}  // namespace posthaste::routing
