// SPDX-License-Identifier: BSD-3-Clause
// Callers: who is connected to `expose`. It admits them, and tells the owner.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "tools/link/base/id_list.h"
#include "tools/link/quic/connection.h"
#include "tools/link/relay/endpoint.h"

namespace posthaste::link {

// A listed id, with all processes that share its key.
struct Caller : Share {
    Id id;
    std::string name;  // the id and its comment
    std::size_t connections = 0;
    std::size_t open_streams = 0;
};

// One connection of a caller. It lasts until its last stream is over, and writes a line at both
// ends of that time.
struct Visit {
    Visit(std::shared_ptr<Caller> of, Connection& over);
    Visit(const Visit&) = delete;
    Visit& operator=(const Visit&) = delete;
    ~Visit();

    [[nodiscard]] std::string who() const;
    // `of_open` is the traffic of its open streams.
    [[nodiscard]] std::string figures(Traffic of_open) const;

    [[nodiscard]] bool is_silent(Time now) const {
        return connection == nullptr || connection->is_silent(now);
    }

    std::shared_ptr<Caller> caller;
    Connection* connection;  // null after its end
    Id peer;
    Time begun_at = Clock::now();
    std::size_t open_streams = 0;
    std::uint64_t streams = 0;
    Traffic traffic;  // of those that are over
};

class Callers {
  public:
    static constexpr std::size_t kConnectionsMax = 4096;

    explicit Callers(IdList allowed) : allowed_(std::move(allowed)) {}

    // Closes a proven connection, or begins its visit.
    void admit(Connection& connection);
    void remove(const Connection& connection);

    // The connection must be ready.
    [[nodiscard]] const std::shared_ptr<Visit>& visit_of(const Connection& connection) const {
        return visits_.at(connection.peer());
    }

    [[nodiscard]] std::string describe(const Id& id) const { return allowed_.describe(id); }

    // Reads the file of --allow again, and closes the connections of those that have left it.
    void reload();
    // Writes a line for each visit.
    void list(std::map<const Visit*, Traffic> of_open) const;

  private:
    [[nodiscard]] bool refuse_unlisted(Connection& connection) const;
    [[nodiscard]] bool make_room(const Caller& newcomer);

    IdList allowed_;
    std::map<Id, std::weak_ptr<Caller>> callers_;
    std::map<Id, std::shared_ptr<Visit>> visits_;  // by the ids that routers see
};

}  // namespace posthaste::link
