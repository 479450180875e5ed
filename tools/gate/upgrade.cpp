// SPDX-License-Identifier: BSD-3-Clause
#include "tools/gate/upgrade.h"

#include <algorithm>
#include <array>
#include <vector>

#include "tools/gate/websocket.h"

namespace posthaste::gate {

namespace {

constexpr std::size_t kShownBytesMax = 100;

// A page of the gate's own name is no foreigner. A name that a stranger's name server aims at the
// gate must not pass as such. With https its certificate prevents that, and loopback has no server.
bool is_listed(std::string_view origin, std::string_view host, std::span<const std::string> all) {
    const std::optional<std::string> usual = usual_origin(origin);
    const auto is_own = [&](const char* scheme) {
        return usual && usual == usual_origin(scheme + std::string(host));
    };
    return std::ranges::count(all, usual) != 0 || is_own("https://") ||
           (is_own("http://") && is_loopback_name(host_in(host)));
}

// A proxy appends to the last header, or adds one of its own.
std::vector<std::string_view> forwarded_items(const char* head) {
    constexpr const char* kName = "X-Forwarded-For";
    std::vector<std::string_view> items;
    for (http_value line = http_next_header(head, kName); line.text != nullptr;
         line = http_next_header(line.text, kName)) {
        for (std::string_view rest(line.text, line.bytes); !rest.empty();) {
            const std::string_view item = rest.substr(0, rest.find_first_of(", \t"));
            rest.remove_prefix(std::min(item.size() + 1, rest.size()));
            if (!item.empty()) {
                items.push_back(item);
            }
        }
    }
    return items;
}

}  // namespace

// The client may have forged everything before its own address. A /0 network includes all clients,
// so it identifies no proxy.
std::optional<IpAddress> forwarded_client(const char* head,
                                          std::span<const routing::Prefix> proxies) {
    std::optional<IpAddress> client;
    for (auto items = forwarded_items(head); !items.empty(); items.pop_back()) {
        const std::optional<IpAddress> address = IpAddress::from_text(host_in(items.back()));
        if (!address) {
            break;
        }
        client = unmapped(*address);
        if (std::ranges::none_of(proxies, [&](const routing::Prefix& each) {
                return each.length != 0 && each.contains(*client);
            })) {
            break;
        }
    }
    return client;
}

// The signature of version 2 begins with what HTTP takes for a complete, empty request.
std::optional<HttpRefusal> detect_proxy_protocol(std::string_view first_bytes) {
    const bool is_v1 = first_bytes.starts_with("PROXY");
    if (!is_v1 && !first_bytes.starts_with("\r\n\r\n")) {
        return std::nullopt;
    }
    return HttpRefusal{
        Refusal::proxy_protocol,
        "400 PROXY Protocol Not Supported",
        std::string("the connection begins with a PROXY protocol ") + (is_v1 ? "v1" : "v2") +
            " header; turn that off at the proxy, and use X-Forwarded-For with --behind-proxy"};
}

bool has_unlisted_origin(const char* head, std::span<const std::string> origins) {
    const std::string_view origin = header_in(head, "Origin");
    return origin.data() != nullptr && !is_listed(origin, header_in(head, "Host"), origins);
}

std::string_view header_in(const char* head, const char* name) {
    const http_value value = http_header(head, name);
    return {value.text, value.bytes};
}

std::optional<std::string> usual_origin(std::string_view text) {
    std::string origin(text.substr(0, text.size() - (text.ends_with('/') ? 1 : 0)));
    for (char& each : origin) {
        each = static_cast<char>(each >= 'A' && each <= 'Z' ? each - 'A' + 'a' : each);
    }
    const std::size_t host = origin.find("://") + 3;
    if (host < 4 || host == origin.size() || origin.find_first_of("/?#*@, ", host) != origin.npos) {
        return std::nullopt;
    }
    const std::string_view port = origin.starts_with("https:") ? ":443" : ":80";
    origin.resize(origin.size() - (origin.ends_with(port) ? port.size() : 0));
    return origin;
}

std::string http_response(std::string_view status, std::string_view body, std::string_view type) {
    return "HTTP/1.1 " + std::string(status) + "\r\nContent-Type: " + std::string(type) +
           "\r\nContent-Length: " + std::to_string(body.size()) +
           (status.starts_with("426") ? "\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13"
                                      : "") +
           "\r\nX-Content-Type-Options: nosniff\r\nConnection: close\r\n\r\n" + std::string(body);
}

std::expected<Upgrade, HttpRefusal> judge_upgrade(const char* head,
                                                  std::span<const std::string> origins,
                                                  bool is_hidden) {
    const std::string_view key = header_in(head, "Sec-WebSocket-Key");
    if (!std::string_view(head).starts_with("GET ") ||
        !http_has_token(head, "Upgrade", "websocket") ||
        !http_has_token(head, "Connection", "upgrade") ||
        header_in(head, "Sec-WebSocket-Version") != "13" || key.size() != WEBSOCKET_KEY_BYTES) {
        return std::unexpected(HttpRefusal{Refusal::request,
                                           "426 Upgrade Required",
                                           "the request is not a WebSocket upgrade; a proxy must "
                                           "pass the headers Upgrade and Connection"});
    }
    if (has_unlisted_origin(head, origins) && !std::ranges::contains(origins, "*")) {
        const std::string_view origin = header_in(head, "Origin");
        return std::unexpected(HttpRefusal{Refusal::origin,
                                           "403 Origin Not Allowed",
                                           "the origin " +
                                               std::string(origin.substr(0, kShownBytesMax)) +
                                               " is not allowed; the gate needs --origin for it"});
    }
    std::array<char, WEBSOCKET_ACCEPT_BYTES + 1> accept{};
    websocket_accept_of(key.data(), accept.data());
    const bool needs_masks =
        !is_hidden || !http_has_token(head, "Sec-WebSocket-Extensions", WEBSOCKET_NO_MASKING);
    return Upgrade{.response =
                       "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\n"
                       "Connection: Upgrade\r\nSec-WebSocket-Accept: " +
                       std::string(accept.data()) +
                       (needs_masks ? "" : "\r\nSec-WebSocket-Extensions: " WEBSOCKET_NO_MASKING) +
                       "\r\n\r\n",
                   .needs_masks = needs_masks};
}

}  // namespace posthaste::gate
