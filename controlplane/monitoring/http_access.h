// SPDX-License-Identifier: BSD-3-Clause
// Who may read more over HTTP than the metrics and the probes: the router's own host, and the
// networks in [http] allow_from. Pure.
#pragma once

#include <optional>
#include <span>
#include <string>

#include "controlplane/monitoring/http_server.h"
#include "routing/base/address.h"

namespace posthaste::controlplane {

// A web site can let its own name resolve to this server, and then read it through the operator's
// browser (DNS rebinding). Such requests have that name as their host.
[[nodiscard]] bool may_be_rebound(const HttpRequest& request);

// Why the request may not read the status page and the commands' output; nullopt: it may. The text
// names the fix. If a proxy says that it forwards the request, its clients must be allowed too.
[[nodiscard]] std::optional<std::string> refuse_http_client(
    const HttpRequest& request, std::span<const routing::Prefix> allow_from);

}  // namespace posthaste::controlplane
