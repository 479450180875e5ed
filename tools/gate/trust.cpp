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
    if (path == "/metrics" || path == "/livez" || path == "/readyz" ||
        is_in(options.http_allow_from, peer)) {
        return {};
    }
    if (!peer.is_loopback() || has_proxy_header(head)) {
        return std::unexpected(
            "other hosts and proxies may read only /metrics, /livez and /readyz; to allow more, "
            "start the gate with --http-allow-from " +
            peer.to_text());
    }
    // A web page can point its own name at loopback (DNS rebinding).
    if (const std::string_view host = host_in(header_in(head, "Host"));
        !host.empty() && host != "localhost" && !IpAddress::from_text(host)) {
        return std::unexpected<std::string>("the Host header must be localhost or an IP address");
    }
    return {};
}

}  // namespace posthaste::gate
