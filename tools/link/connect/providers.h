// SPDX-License-Identifier: BSD-3-Clause
// Providers: the connections to the providers of a name, and which of them is kept.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "tools/link/base/id_list.h"
#include "tools/link/connect/search.h"
#include "tools/link/quic/connections.h"
#include "tools/link/relay/role.h"

namespace posthaste::link {

class Providers final : ConnectionUser {
  public:
    // `changed` is called when a connection is ready or has ended.
    Providers(const RoleContext& context,
              std::string name,
              IdList trusted,
              bool spread,
              Callback changed);

    [[nodiscard]] const std::string& name() const { return name_; }

    [[nodiscard]] const IdList& trusted() const { return trusted_; }

    // The provider for all streams. None: the next search finds it, or each stream has its own.
    [[nodiscard]] const std::optional<Provider>& kept() const { return kept_; }

    // Has no effect while another one is kept.
    void keep(const Provider& provider);
    void leave(const Provider& provider);

    [[nodiscard]] bool is_connected(const Provider& provider) const;
    // Begins a connection if there is none. Null: there is no memory.
    [[nodiscard]] std::shared_ptr<Connection> connection_to(const Provider& provider);

    // Reads the file of --trust again, and closes the connections to those that have left it.
    void reload();

    void report() const;

    void close(bool streams_have_ended) { connections_.close_all(streams_have_ended); }

  private:
    struct Known {
        std::shared_ptr<Connection> connection;
        Id service;
        Id host;
        bool used = true;  // since the last tidy()
    };

    void proven(Connection& connection) override;
    void stream_opened(Connection& connection, std::shared_ptr<Stream> stream) override;
    void lost(Connection& connection, std::size_t streams) override;
    void tidy();
    void look_for_restarts();

    Agent& agent_;
    std::string name_;
    IdList trusted_;
    bool spread_;
    Callback changed_;
    std::optional<Provider> kept_;
    Connections connections_;
    std::map<Id, Known> known_;  // by their processes
    Timer tidy_;
    Timer restarts_;
};

}  // namespace posthaste::link
