// SPDX-License-Identifier: BSD-3-Clause
#include "tools/gate/listen_check.h"

#include "tools/daemon/listener.h"
#include "tools/gate/addresses.h"

namespace posthaste::gate {

namespace {

// Listens on a substitute port. The error has the configured one.
std::expected<void, std::string> listen_instead(link::Listener& listener,
                                                const link::HostAndPort& wanted,
                                                std::uint16_t port) {
    const link::HostAndPort trial{wanted.host, port};
    return listener.listen(trial).transform_error([&](std::string text) {
        const std::size_t at = text.find(trial.to_text());
        return at == text.npos ? text : text.replace(at, trial.to_text().size(), wanted.to_text());
    });
}

}  // namespace

std::expected<void, std::string> check_listeners(const Options& options) {
    link::Listener clients([](link::Descriptor) {});
    link::Listener monitor([](link::Descriptor) {});
    const auto listening = listen_instead(clients, options.listen, 0);
    if (!listening || !options.http) {
        return listening;
    }
    const bool shares_port = options.listen.port != 0 && options.http->port == options.listen.port;
    return listen_instead(monitor, *options.http, shares_port ? clients.name().port : 0);
}

}  // namespace posthaste::gate
