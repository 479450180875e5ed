// SPDX-License-Identifier: BSD-3-Clause
// SavedAgents: writes changes of registered agents from the Rib to the store, and tells when an
// agent's last change is on disk.
//
// Each changed agent gets a ticket. The ticket is settled when the change is on disk. Control
// thread only; only load() waits. At most one change of each agent waits here. From kPendingMax
// waiting changes on, and while the disk fails, refusal() asks the registrar to refuse changes.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <string_view>
#include <tl/expected.hpp>
#include <unordered_map>
#include <utility>
#include <vector>

#include "controlplane/store/session_record.h"
#include "controlplane/store/store.h"
#include "routing/lookup/keyed_id_hash.h"
#include "routing/rib/rib.h"

namespace posthaste::controlplane {

struct SavedAgentsCounts {
    std::uint64_t loaded = 0;
    std::uint64_t skipped = 0;  // the port is gone, the ini has the agent, or the Rib refused it
    std::uint64_t pending = 0;  // changes the store had no room for yet
    std::uint64_t awaited = 0;  // agents whose last change is not yet on disk
};

class SavedAgents {
  public:
    static constexpr std::size_t kPendingMax = 65'536;

    // `rib` and `store` must outlive the object. `ports` is indexed by port.
    SavedAgents(routing::Rib& rib, Store& store, std::vector<SavedPort> ports);

    // After a change of the ports' addresses.
    void set_ports(std::vector<SavedPort> ports) { ports_ = std::move(ports); }

    // Call it once, after the agents of the ini file are in the Rib. Adds the agents of the
    // file, with leases that start at `now_ms`. `after_batch` may take the Rib's changes. Agents
    // that cannot be attached here any more are deleted from the file. Agents for which the Rib
    // has no room stay in it.
    [[nodiscard]] tl::expected<void, std::string> load(std::uint64_t now_ms,
                                                       const std::function<void()>& after_batch);

    // Adds some of the agents that could not be read at the start. An agent that is in the Rib
    // stays as it is there.
    void load_late(std::uint64_t now_ms);

    // Writes the agent again, for a detail that no answer needs to wait for: the id of its secret.
    // Does nothing while many changes wait.
    void save_unawaited(const routing::AgentId& agent);

    // Passes changed agents to the store, and settles the tickets that it has written.
    void turn();

    // The ticket that must be settled before the agent gets its acknowledgement; 0: none.
    [[nodiscard]] std::uint64_t awaited(const routing::AgentId& agent) const;

    [[nodiscard]] bool is_settled(std::uint64_t ticket) const noexcept {
        return ticket <= settled_;
    }

    // The reason to refuse changes now, as text for the sender of a request; empty: changes are
    // allowed.
    [[nodiscard]] std::string_view refusal() const noexcept;

    [[nodiscard]] SavedAgentsCounts counts() const noexcept;

  private:
    struct Ticket {
        routing::AgentId agent;
        std::uint64_t number = 0;
        std::uint64_t change = 0;  // number in the store, once it has the change
    };

    void load_one(StoredAgent& stored, std::uint64_t now_ms);
    void touch(const routing::AgentId& agent);
    [[nodiscard]] StoreChange change_of(const routing::AgentId& agent) const;

    routing::Rib& rib_;
    Store& store_;
    std::vector<SavedPort> ports_;
    std::uint64_t last_ = 0;     // ticket given
    std::uint64_t handed_ = 0;   // ticket the store has
    std::uint64_t settled_ = 0;  // ticket on the disk
    std::deque<Ticket> pending_;
    std::deque<Ticket> handed_over_;
    // The last ticket of each agent that is not yet settled. Keyed hash, because agents choose
    // their ids.
    std::unordered_map<routing::AgentId, std::uint64_t, routing::KeyedIdHash> awaited_;
    std::uint64_t loaded_ = 0;
    std::uint64_t skipped_ = 0;
};

}  // namespace posthaste::controlplane
