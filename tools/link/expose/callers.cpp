// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/expose/callers.h"

#include <algorithm>
#include <tuple>

#include "tools/daemon/log.h"

namespace posthaste::link {

Visit::Visit(std::shared_ptr<Caller> of, Connection& over)
    : caller(std::move(of)), connection(&over), peer(over.peer()) {
    say(who() + " has connected");
}

Visit::~Visit() {
    say(who() + " has disconnected: " + figures({}));
}

std::string Visit::who() const {
    return "caller " + caller->name + (peer != caller->id ? ", agent " + peer.to_text() + "," : "");
}

std::string Visit::figures(Traffic of_open) const {
    of_open += traffic;
    return counted(streams, "stream") + " in " + seconds_text(Clock::now() - begun_at) + ", " +
           counted(of_open.written, "byte") + " received, " + counted(of_open.read, "byte") +
           " sent";
}

bool Callers::refuse_unlisted(Connection& connection) const {
    if (allowed_.has(*connection.listed_as())) {
        return false;
    }
    complain("refused " + connection.listed_as()->to_text() + ": it is not in " + allowed_.path() +
             "; to allow it, add its id there and send SIGHUP");
    connection.close({Code::not_listed});
    return true;
}

void Callers::admit(Connection& connection) {
    if (refuse_unlisted(connection)) {
        return;
    }
    // An agent has one connection. It has given the other one up, or has restarted.
    if (const auto former = visits_.find(connection.peer()); former != visits_.end()) {
        former->second->connection->close({Code::reset});
    }
    if (callers_.size() > 2 * kConnectionsMax) {
        std::erase_if(callers_, [](const auto& each) { return each.second.expired(); });
    }
    const Id& id = *connection.listed_as();
    std::shared_ptr<Caller> caller = callers_[id].lock();
    if (!caller) {
        callers_[id] = caller = std::make_shared<Caller>(Caller{{}, id, describe(id)});
    }
    if (!caller->has_room() || (visits_.size() >= kConnectionsMax && !make_room(*caller))) {
        complain("refused " + caller->name + ": the limit of " +
                 (caller->has_room() ? counted(kConnectionsMax, "connection") : "memory for QUIC") +
                 " is reached; start another provider");
        connection.close({Code::full});
        return;
    }
    ++caller->connections;
    connection.count_memory_in(caller);
    visits_[connection.peer()] = std::make_shared<Visit>(std::move(caller), connection);
}

// A silent connection goes first, and then one of the caller that has most.
bool Callers::make_room(const Caller& newcomer) {
    const Time now = Clock::now();
    const Visit& first =
        *std::ranges::max_element(visits_, {}, [now](const auto& each) {
             const Visit& visit = *each.second;
             return std::tuple(
                 visit.is_silent(now), visit.caller->connections, visit.open_streams == 0);
         })->second;
    if (!first.is_silent(now) && first.caller->connections <= newcomer.connections + 1) {
        return false;
    }
    complain("closed a connection from " + first.caller->name +
             " to admit a new one, at the limit of " + counted(kConnectionsMax, "connection") +
             "; start another provider");
    first.connection->close({Code::displaced});
    return true;
}

void Callers::remove(const Connection& connection) {
    const auto found = visits_.find(connection.peer());
    if (found != visits_.end() && found->second->connection == &connection) {
        found->second->connection = nullptr;
        --found->second->caller->connections;
        visits_.erase(found);
    }
}

void Callers::reload() {
    allowed_.reload();
    for (const auto& [peer, visit] : std::map(visits_)) {
        if (!refuse_unlisted(*visit->connection)) {
            visit->caller->name = describe(visit->caller->id);
        }
    }
}

void Callers::list(std::map<const Visit*, Traffic> of_open) const {
    const Time now = Clock::now();
    for (const auto& [peer, visit] : visits_) {
        say(visit->who() + (visit->is_silent(now) ? " is unresponsive" : " is active") + " with " +
            counted(visit->open_streams, "open stream") + ": " +
            visit->figures(of_open[visit.get()]));
    }
    say(counted(visits_.size(), "caller") + " in total");
}

}  // namespace posthaste::link
