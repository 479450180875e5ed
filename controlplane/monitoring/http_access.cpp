// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/monitoring/http_access.h"

#include <algorithm>
#include <ranges>
#include <string_view>
#include <vector>

#include "controlplane/cluster/cluster_text.h"
#include "controlplane/config/endpoint_text.h"
#include "routing/base/text.h"

namespace posthaste::controlplane {

namespace {

// The address in a proxy's header, with an IPv4-mapped one as IPv4. None if the proxy hides it.
routing::IpAddress forwarded_address(std::string_view text) {
    const std::optional<EndpointText> endpoint = endpoint_from_text(routing::strip(text, " \t\""));
    return endpoint ? ip_of(socket_address(endpoint->address, 0)) : routing::IpAddress{};
}

// The peer, and the clients for which it forwards. Anyone can send these headers, so they only add
// to the addresses that must be allowed.
std::vector<routing::IpAddress> http_clients_of(const HttpRequest& request) {
    std::vector<routing::IpAddress> clients{request.peer};
    bool is_forwarded = false;
    for (auto [name, value] : request.headers) {
        const bool lists_addresses = name == "x-forwarded-for" || name == "x-real-ip";
        if (!lists_addresses && name != "forwarded") {
            is_forwarded = is_forwarded || name == "via" || name.starts_with("x-forwarded-");
            continue;
        }
        is_forwarded = true;
        std::ranges::replace(value, ';', ',');  // between the parameters of RFC 7239
        for (const auto part : std::views::split(value, ',')) {
            constexpr std::string_view kFor = "for=";
            const std::string_view item = routing::strip(std::string_view(part));
            if (lists_addresses || item.starts_with(kFor)) {
                clients.push_back(
                    forwarded_address(item.substr(lists_addresses ? 0 : kFor.size())));
            }
        }
    }
    if (is_forwarded && clients.size() == 1) {
        clients.emplace_back();
    }
    return clients;
}

// Only a network with all addresses contains an unknown one.
bool is_in_networks(const routing::IpAddress& client, std::span<const routing::Prefix> networks) {
    return std::ranges::any_of(networks, [&client](const routing::Prefix& network) {
        return client.is_none() ? network.length == 0 : network.contains(client);
    });
}

std::string other_host_refusal(const routing::IpAddress& client) {
    const std::string only = "other hosts get only /metrics, /livez and /readyz; ";
    if (client.is_none()) {
        return only +
               "let the proxy send its client's address in X-Forwarded-For, and add that address "
               "or its network to [http] allow_from";
    }
    return only + "to allow more, add " + client.to_text() +
           " or its network to [http] allow_from, and reload";
}

}  // namespace

bool may_be_rebound(const HttpRequest& request) {
    const std::string_view host = request.header("host");
    return !host.empty() && host != "localhost" && !host.starts_with("localhost:") &&
           !endpoint_from_text(host).has_value();
}

std::optional<std::string> refuse_http_client(const HttpRequest& request,
                                              std::span<const routing::Prefix> allow_from) {
    for (const routing::IpAddress& client : http_clients_of(request)) {
        const bool is_own_host =
            client.is_loopback() || (!client.is_none() && client == request.local);
        if (!is_own_host && !is_in_networks(client, allow_from)) {
            return other_host_refusal(client);
        }
    }
    // The router cannot know the names by which other hosts reach it.
    const bool may_use_names =
        !request.peer.is_loopback() && is_in_networks(request.peer, allow_from);
    if (!may_use_names && may_be_rebound(request)) {
        return "on the router's own host, the host of a request must be localhost or an IP address";
    }
    return std::nullopt;
}

}  // namespace posthaste::controlplane
