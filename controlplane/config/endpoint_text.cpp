// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/config/endpoint_text.h"

#include <charconv>

namespace posthaste::controlplane {

namespace {

// Reads ":PORT"; nullopt: the text is something else.
std::optional<std::uint16_t> port_of(std::string_view text) noexcept {
    std::uint16_t port = 0;
    const char* const end = text.data() + text.size();
    const auto [stop, error] = std::from_chars(text.data() + 1, end, port);
    if (text.front() != ':' || error != std::errc() || stop != end || port == 0) {
        return std::nullopt;
    }
    return port;
}

}  // namespace

std::optional<EndpointText> endpoint_from_text(std::string_view text) noexcept {
    const bool bracketed = text.starts_with('[');
    std::string_view host = text;
    std::string_view port;
    if (bracketed) {
        const std::size_t bracket = text.find(']');
        if (bracket == std::string_view::npos) {
            return std::nullopt;
        }
        host = text.substr(1, bracket - 1);
        port = text.substr(bracket + 1);
    } else if (const std::size_t colon = text.find(':');
               colon != std::string_view::npos && colon == text.rfind(':')) {
        host = text.substr(0, colon);
        port = text.substr(colon);
    }
    const std::optional<routing::IpAddress> address = routing::IpAddress::from_text(host);
    if (!address || (bracketed && address->family != routing::Family::ipv6)) {
        return std::nullopt;
    }
    EndpointText endpoint{*address, std::nullopt};
    if (!port.empty()) {
        endpoint.port = port_of(port);
        if (!endpoint.port) {
            return std::nullopt;
        }
    }
    return endpoint;
}

std::optional<EndpointText> host_endpoint_from_text(std::string_view text) noexcept {
    const auto endpoint = endpoint_from_text(text);
    return endpoint && endpoint->address.is_host_or_loopback() ? endpoint : std::nullopt;
}

std::string text_of(const routing::IpAddress& address, std::uint16_t port) {
    const std::string host = address.to_text();
    return (address.family == routing::Family::ipv6 ? "[" + host + "]" : host) + ":" +
           std::to_string(port);
}

std::string hex_text(std::uint64_t number) {
    static constexpr std::string_view kDigits = "0123456789abcdef";
    std::string text(16, '0');
    for (std::size_t i = text.size(); i-- > 0; number >>= 4) {
        text[i] = kDigits[number & 0xf];
    }
    return text;
}

std::string hex_of_bytes(std::span<const std::uint8_t> bytes) {
    constexpr const char* kNibbles = "0123456789abcdef";
    std::string text(2 * bytes.size(), '0');
    char* at = text.data();
    for (const std::uint8_t byte : bytes) {
        *at++ = kNibbles[byte >> 4];
        *at++ = kNibbles[byte & 0x0f];
    }
    return text;
}

}  // namespace posthaste::controlplane
