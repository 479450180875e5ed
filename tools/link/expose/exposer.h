// SPDX-License-Identifier: BSD-3-Clause
// Exposer: the verb `expose`. It offers a name while its server is up, admits callers, and joins
// their streams to the server.
#pragma once

#include <cstddef>
#include <list>
#include <memory>
#include <optional>
#include <string>

#include "tools/link/base/id_list.h"
#include "tools/link/expose/server.h"
#include "tools/link/quic/connections.h"
#include "tools/link/relay/relay.h"
#include "tools/link/relay/role.h"

namespace posthaste::link {

class Exposer final : public Role, ConnectionUser {
  public:
    Exposer(const RoleContext& context,
            std::string name,
            IdList allowed,
            std::unique_ptr<Server> server,
            std::size_t streams_max);
    ~Exposer() override;

    void start() override;
    void reload() override;
    void drain() override;
    void close() override;

    [[nodiscard]] std::size_t streams() const override { return calls_.size(); }

    [[nodiscard]] std::size_t processes() const override { return server_->processes(); }

  private:
    // One stream: first it waits for the server, then it has a relay.
    struct Call {
        Id caller;
        std::shared_ptr<Stream> stream;
        std::unique_ptr<Server::Attempt> attempt;
        std::optional<Relay> relay;
    };

    using CallPlace = std::list<Call>::iterator;

    void proven(Connection& connection) override;
    void stream_opened(Connection& connection, std::shared_ptr<Stream> stream) override;
    void lost(Connection& connection, std::size_t streams) override;

    void follow_health();
    void offer_answered(ph_error error);
    void answer(const ph_message& request);
    [[nodiscard]] bool admit(Connection& connection);
    [[nodiscard]] std::optional<Code> refusal() const;
    void await_opening(CallPlace call);
    void join(CallPlace call, tl::expected<std::unique_ptr<Endpoint>, Code> endpoint);
    void end(CallPlace call, Code code);

    RoleContext context_;
    std::string name_;
    IdList allowed_;
    std::unique_ptr<Server> server_;
    std::size_t streams_max_;
    bool started_ = false;
    bool offered_ = false;
    bool announced_ = false;
    bool draining_ = false;
    Connections connections_;
    std::list<Call> calls_;
};

}  // namespace posthaste::link
