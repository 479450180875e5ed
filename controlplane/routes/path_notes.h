// SPDX-License-Identifier: BSD-3-Clause
// PathNotes: tells the log and the event log about paths, their MTUs and detours. Control thread
// only.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <string>

#include "controlplane/command/event_log.h"
#include "controlplane/core/control_clock.h"
#include "controlplane/routes/mtu_probes.h"
#include "controlplane/routes/router_table.h"

namespace posthaste::controlplane {

class PathNotes {
  public:
    struct Parts {
        const Config& config;
        const ControlClock& clock;
        EventLog& events;
        const Neighbours& neighbours;
        const RouterTable& router_table;
    };

    explicit PathNotes(const Parts& parts) : parts_(parts) {}

    // The change waits for note_waiting().
    void note(const PathTests::Change& change);
    // Tells of some changes. All paths may change at once, and each costs a search.
    void note_waiting();

    [[nodiscard]] bool has_waiting() const noexcept { return !waiting_.empty(); }

    void note(const MtuProbes::Change& change);
    // Notes the detours that have begun, moved or ended since the last call.
    void note_detours();

  private:
    void tell(const PathTests::Change& change);
    [[nodiscard]] std::string path_text(const RouterSlot& router, std::uint16_t adjacency) const;
    void note_partial(const std::string& router, const std::string& path, bool is_partial);
    void add_event(NotedKind kind, const std::string& router, const std::string& detail);

    Parts parts_;
    std::deque<PathTests::Change> waiting_;
    std::map<std::string, std::string> detours_;  // names: the router in between, by the far one
};

}  // namespace posthaste::controlplane
