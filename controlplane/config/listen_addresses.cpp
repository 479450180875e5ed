// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/config/listen_addresses.h"

#include <algorithm>
#include <format>
#include <optional>
#include <ranges>
#include <string_view>

#include "controlplane/config/config.h"
#include "controlplane/config/port_addresses.h"
#include "controlplane/config/saved_text.h"
#include "routing/base/listen_text.h"
#include "routing/base/text.h"

namespace posthaste::controlplane {

namespace {

using routing::IpAddress;

std::expected<std::vector<IpAddress>, std::string> listen_hosts(std::string_view host,
                                                                std::uint16_t usual_port,
                                                                bool has_ipv6) {
    if (const bool is_all = host == routing::ListenText::kAllAddresses;
        is_all || lower_case(host) == "localhost") {
        std::vector both = {*IpAddress::from_text(is_all ? "0.0.0.0" : "127.0.0.1"),
                            *IpAddress::from_text(is_all ? "::" : "::1")};
        both.resize(has_ipv6 ? 2 : 1);
        return both;
    }
    const std::optional<IpAddress> address = IpAddress::from_text(host);
    if (!address) {
        return std::unexpected(
            std::string(host.find('%') != std::string_view::npos ? "an address takes no zone"
                                                                 : "not an IP address") +
            std::format(
                "; write 127.0.0.1:{0}, [::1]:{0}, localhost:{0}, or :{0} for all addresses",
                usual_port));
    }
    if (!address->is_host_or_loopback() && !address->is_any()) {
        return std::unexpected(
            std::string("not the address of a host; use 127.0.0.1, or one of `ip address`"));
    }
    if (is_link_local(*address)) {
        return std::unexpected(std::string("a link-local address; use [::] for all addresses"));
    }
    return std::vector{*address};
}

void add_listen_address(std::vector<IpAddress>& all, const IpAddress& address) {
    const auto covers = [](const IpAddress& wide, const IpAddress& other) {
        return wide == other || (wide.is_any() && wide.family == other.family);
    };
    if (std::ranges::none_of(all, [&](const IpAddress& had) { return covers(had, address); })) {
        std::erase_if(all, [&](const IpAddress& had) { return covers(address, had); });
        all.push_back(address);
    }
}

std::expected<void, std::string> add_listen_word(std::vector<ListenPort>& ports,
                                                 std::string_view word,
                                                 std::uint16_t usual_port,
                                                 bool has_ipv6) {
    const auto parts = routing::ListenText::split(word);
    const auto hosts = listen_hosts(parts.host, usual_port, has_ipv6);
    const std::optional<std::uint16_t> port = parts.port_or(usual_port);
    if (!hosts || !port) {
        return std::unexpected(hosts ? "not a port; allowed: 1 to 65535, or 0 for a free one"
                                     : hosts.error());
    }
    const auto known = std::ranges::find(ports, *port, &ListenPort::port);
    ListenPort& entry = known != ports.end() ? *known : ports.emplace_back(ListenPort{*port});
    for (const IpAddress& address : *hosts) {
        add_listen_address(entry.addresses, address);
    }
    return {};
}

}  // namespace

std::expected<std::vector<ListenPort>, std::string> parse_listen(std::span<const std::string> words,
                                                                 bool has_ipv6) {
    std::vector<ListenPort> ports;
    for (const std::string& word : words) {
        if (const auto added = add_listen_word(ports, word, DataplaneConfig{}.udp_port, has_ipv6);
            !added) {
            return std::unexpected("--listen " + word + ": " + added.error());
        }
    }
    return ports;
}

std::optional<std::vector<ListenPort>> parse_http_listen(std::string_view text, bool has_ipv6) {
    std::vector<ListenPort> ports;
    for (const auto word : std::views::split(text == "off" ? "" : text, ',')) {
        if (!add_listen_word(
                ports, routing::strip(std::string_view(word)), HttpConfig::kPort, has_ipv6) ||
            ports.back().port == 0) {
            return std::nullopt;
        }
    }
    return ports;
}

}  // namespace posthaste::controlplane
