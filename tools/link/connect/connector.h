// SPDX-License-Identifier: BSD-3-Clause
// Connector: the verb `connect`. It gives each TCP connection, or else standard input and output,
// a stream to a provider.
#pragma once

#include <cstddef>
#include <expected>
#include <list>
#include <memory>
#include <optional>
#include <string>

#include "tools/daemon/listener.h"
#include "tools/link/connect/opening.h"
#include "tools/link/connect/providers.h"
#include "tools/link/relay/relay.h"
#include "tools/link/relay/role.h"

namespace posthaste::link {

class Connector final : public Role {
  public:
    struct Settings {
        std::string name;
        bool spread;
        Duration timeout;
        std::size_t streams_max;
        bool trusts_anyone;  // --trust-anyone was given
    };

    Connector(const RoleContext& context, const Settings& settings, IdList trusted);
    ~Connector() override;

    // Returns the address with its port. Without this call, the one stream is that of standard
    // input and output, and the program ends with it.
    [[nodiscard]] std::expected<HostAndPort, std::string> listen(const HostAndPort& address);

    void start() override;

    void reload() override { providers_.reload(); }

    void report() const override { providers_.report(); }

    void drain() override;
    void close() override;

    [[nodiscard]] std::size_t streams() const override { return calls_.size(); }

  private:
    // One stream: first it has an endpoint and an opening, then a relay.
    struct Call {
        std::unique_ptr<Endpoint> endpoint;
        std::optional<Opening> opening;
        std::shared_ptr<Connection> connection;
        std::optional<Relay> relay;
    };

    using CallPlace = std::list<Call>::iterator;

    void open(std::unique_ptr<Endpoint> endpoint);
    [[nodiscard]] bool displace_silent();
    void join(CallPlace call, std::expected<Opening::Accepted, std::string> accepted);
    [[nodiscard]] std::string failure_of(const Call& call, const Relay::Result& result) const;
    void end(CallPlace call, bool well, const std::string& failure);

    RoleContext context_;
    Settings settings_;
    Providers providers_;
    std::optional<Listener> listener_;
    std::list<Call> calls_;
};

}  // namespace posthaste::link
