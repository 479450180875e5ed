// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/config/endpoint_text.h"

#include <algorithm>
#include <charconv>
#include <format>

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

// Compose puts underscores into the names of containers.
bool is_host_label(std::string_view label) noexcept {
    constexpr std::size_t kLabelBytesMax = 63;
    return !label.empty() && label.size() <= kLabelBytesMax && label.front() != '-' &&
           std::ranges::all_of(label, [](char c) {
               return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                      c == '-' || c == '_';
           });
}

bool is_host_name(std::string_view name) noexcept {
    constexpr std::size_t kHostBytesMax = 253;
    name.remove_suffix(name.ends_with('.') ? 1 : 0);
    // Three numbers and any fourth part are a mistyped address. So is a number as the last part.
    const bool is_numeric = std::ranges::count(name, '.') == 3 &&
                            name.find_first_not_of("0123456789.") > name.rfind('.');
    if (name.size() > kHostBytesMax || is_numeric) {
        return false;
    }
    for (std::size_t dot = name.find('.'); dot != std::string_view::npos; dot = name.find('.')) {
        if (!is_host_label(name.substr(0, dot))) {
            return false;
        }
        name.remove_prefix(dot + 1);
    }
    return is_host_label(name) && name.find_first_not_of("0123456789") != std::string_view::npos;
}

}  // namespace

std::optional<NamedEndpoint> named_endpoint_from_text(std::string_view text) noexcept {
    const std::size_t colon = text.find(':');
    NamedEndpoint endpoint{text.substr(0, colon), std::nullopt};
    if (colon != std::string_view::npos) {
        endpoint.port = port_of(text.substr(colon));
        if (!endpoint.port) {
            return std::nullopt;
        }
    }
    return is_host_name(endpoint.name) ? std::optional(endpoint) : std::nullopt;
}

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
    return address.family == routing::Family::ipv6 ? std::format("[{}]:{}", address.to_text(), port)
                                                   : std::format("{}:{}", address.to_text(), port);
}

std::string hex_text(std::uint64_t number) {
    return std::format("{:016x}", number);
}

// std::format is too slow here: backups and captures convert megabytes on the control thread.
std::string hex_of_bytes(std::span<const std::uint8_t> bytes) {
    std::string text(2 * bytes.size(), '0');
    char* at = text.data();
    for (const std::uint8_t byte : bytes) {
        at = std::to_chars(at + (byte < 0x10 ? 1 : 0), at + 2, byte, 16).ptr;
    }
    return text;
}

}  // namespace posthaste::controlplane
