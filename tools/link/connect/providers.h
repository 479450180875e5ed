// SPDX-License-Identifier: BSD-3-Clause
// Providers: the connections to the providers of a name, and which of them is kept.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "tools/link/base/id_list.h"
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
    [[nodiscard]] const std::optional<Id>& kept() const { return kept_; }

    // Has no effect while another one is kept.
    void keep(const Id& provider);
    void leave(const Id& provider);

    [[nodiscard]] bool is_connected(const Id& provider) const;
    // Begins a connection if there is none. Null: there is no memory.
    [[nodiscard]] std::shared_ptr<Connection> connection_to(const Id& provider);

    // Reads the file of --trust again, and closes the connections to those that have left it.
    void reload();

    void close(bool streams_have_ended) { connections_.close_all(streams_have_ended); }

  private:
    struct Known {
        std::shared_ptr<Connection> connection;
        bool used = true;  // since the last tidy()
    };

    void proven(Connection& connection) override;
    void stream_opened(Connection& connection, std::shared_ptr<Stream> stream) override;
    void lost(Connection& connection, std::size_t streams) override;
    void tidy();

    std::string name_;
    IdList trusted_;
    bool spread_;
    Callback changed_;
    std::optional<Id> kept_;
    Connections connections_;
    std::map<Id, Known> known_;
    Timer tidy_;
};

}  // namespace posthaste::link
