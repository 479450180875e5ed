// SPDX-License-Identifier: BSD-3-Clause
// Judges the HTTP request that opens a WebSocket (RFC 6455, 4.2). Pure.
#pragma once

#include <expected>
#include <optional>
#include <span>
#include <string>

#include "tools/gate/addresses.h"
#include "tools/gate/counters.h"

namespace posthaste::gate {

struct Upgrade {
    std::string response;
    bool needs_masks = true;
};

struct HttpRefusal {
    Refusal reason;
    std::string status;  // as in "403 Forbidden"
    std::string text;    // cause and cure, for the client and the log
};

// `is_hidden`: TLS carries the connection, so it needs no masks.
[[nodiscard]] std::expected<Upgrade, HttpRefusal> judge_upgrade(
    const char* head, std::span<const std::string> origins, bool is_hidden);

// Whether a web page sends the request whose origin is neither the gate's own nor listed by name.
[[nodiscard]] bool has_unlisted_origin(const char* head, std::span<const std::string> origins);

// The last address in X-Forwarded-For that is not a trusted proxy, or else the farthest proxy.
[[nodiscard]] std::optional<IpAddress> forwarded_client(const char* head,
                                                        std::span<const routing::Prefix> proxies);

// TLS, too, reads this many bytes of a connection before it rejects them.
inline constexpr std::size_t kProxySignatureBytes = 5;
[[nodiscard]] std::optional<HttpRefusal> detect_proxy_protocol(std::string_view first_bytes);

// As a browser writes it: in lower case, and without the default port. None: it is no origin.
[[nodiscard]] std::optional<std::string> usual_origin(std::string_view text);

// The last header with this name; empty: none.
[[nodiscard]] std::string_view header_in(const char* head, const char* name);

// A whole response, after which the connection is closed.
[[nodiscard]] std::string http_response(std::string_view status,
                                        std::string_view body,
                                        std::string_view type = "text/plain; charset=utf-8");

}  // namespace posthaste::gate
