// SPDX-License-Identifier: BSD-3-Clause
// SessionFeed: what a running router sends to the process that replaces it: all sessions, in
// slices, and then those that have changed meanwhile. Control thread only; pure.
#pragma once

#include <cstddef>
#include <deque>
#include <optional>
#include <span>
#include <string>

#include "controlplane/handover/key_transfer.h"
#include "controlplane/store/saved_agents.h"
#include "controlplane/store/session_stream.h"
#include "routing/rib/rib.h"

namespace posthaste::controlplane {

class SessionFeed {
  public:
    static constexpr std::size_t kSliceBytes = 96 * 1024;  // about 700 agents

    SessionFeed(const routing::Rib& rib, const StoreMark& store);

    // The other process wants the sessions. Without this call it gets none.
    void begin() noexcept { bucket_ = 0; }

    // The other process wants the session keys too. Call it before begin().
    void include_keys(KeySender keys);

    void note_changed(const routing::AgentId& agent);

    // The other process takes over. It must write these agents, and all that change from now on.
    void close(Unwritten unwritten);

    // The next bytes; empty: the other process knows all.
    [[nodiscard]] std::string next(std::span<const SavedPort> ports);

    [[nodiscard]] bool has_more() const noexcept;

    // Changes that were not sent yet.
    [[nodiscard]] std::size_t backlog() const noexcept { return changed_.size(); }

    // The last bytes. They are valid while has_more() is false.
    [[nodiscard]] std::string end();

    // What follows end() once the workers have stopped. Empty without include_keys().
    [[nodiscard]] std::string last_keys();

  private:
    void put_session(const routing::AgentRecord& session, std::span<const SavedPort> ports);
    void put_change(const routing::AgentId& agent, std::span<const SavedPort> ports);

    const routing::Rib& rib_;
    SessionWriter writer_;
    std::optional<KeySender> keys_;
    std::optional<std::size_t> bucket_;  // the next of the walk; nullopt: it has not begun
    bool walked_ = false;
    bool closes_ = false;
    std::deque<routing::AgentId> changed_;
    Unwritten unwritten_;
};

}  // namespace posthaste::controlplane
