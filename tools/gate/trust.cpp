// SPDX-License-Identifier: BSD-3-Clause
#include "tools/gate/trust.h"

#include <algorithm>
#include <array>

#include "tools/gate/upgrade.h"

namespace posthaste::gate {

namespace {

bool has_proxy_header(const char* head) {
    constexpr std::array kNames = {"Forwarded",
                                   "Via",
                                   "X-Forwarded-For",
                                   "X-Forwarded-Host",
                                   "X-Forwarded-Proto",
                                   "X-Real-IP"};
    return std::ranges::any_of(
        kNames, [head](const char* name) { return header_in(head, name).data() != nullptr; });
}

// Whether the owner of a web page cannot point this host name at the gate (DNS rebinding).
bool is_safe_from_rebinding(std::string_view host, const Options& options) {
    return !host.contains('.') || IpAddress::from_text(host) ||
           (options.http && host == options.http->host);
}

}  // namespace

// With --client-ca, the handshake has verified a certificate. A browser lends its certificate and
// its address to every page. Without TLS, a client of this host can only have asked for loopback.
bool is_trusted_client(const char* head, const IpAddress& peer, const Options& options) {
    if (!options.proxies.empty() || has_proxy_header(head) ||
        has_unlisted_origin(head, options.origins)) {
        return false;
    }
    const std::string_view host = host_in(header_in(head, "Host"));
    return !options.client_ca_file.empty() ||
           (peer.is_loopback() &&
            (!options.cert_file.empty() || host.empty() || is_loopback_name(host)));
}

std::expected<void, std::string> check_http_access(const char* head,
                                                   std::string_view path,
                                                   const IpAddress& peer,
                                                   const Options& options) {
    if (path == "/metrics" || path == "/livez" || path == "/readyz") {
        return {};
    }
    if (!is_in(options.http_allow_from, peer) && (!peer.is_loopback() || has_proxy_header(head))) {
        return std::unexpected(
            "other hosts and proxies may read only /metrics, /livez and /readyz; to allow more, "
            "start the gate with --http-allow-from " +
            peer.to_text());
    }
    if (!is_safe_from_rebinding(host_in(header_in(head, "Host")), options)) {
        return std::unexpected<std::string>(
            "the Host header must be an IP address, a name without dots, or the name in --http");
    }
    return {};
}

}  // namespace posthaste::gate
