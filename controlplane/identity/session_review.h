// SPDX-License-Identifier: BSD-3-Clause
// SessionReview: holds the registered agents against the identity rules, in slices, after the rules
// have changed or agents were restored. Control thread only; a state machine.
//
// It ends the session keys of the agents that a change concerns, so that they register again. An
// agent that would be refused has kGraceMs to show a new secret, and is then removed. It has no
// such time if it would spend it without its tenant's limits.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>

#include "controlplane/identity/authenticator.h"
#include "routing/rib/rib.h"

namespace posthaste::controlplane {

class SessionReview {
  public:
    static constexpr std::uint64_t kGraceMs = 2'000;  // two heartbeats

    // An agent that must register before its next heartbeat would tell it so.
    struct Reminder {
        routing::AgentId agent;
        routing::Endpoint at;
    };

    // Both must outlive the object.
    SessionReview(routing::Rib& rib, Authenticator& authenticator)
        : rib_(rib), authenticator_(authenticator) {}

    // A review that runs is finished first, so frequent reloads spare no agent.
    void begin() noexcept { is_wanted_ = true; }

    // Removes an agent whose record did not tell what its refused register has shown. Stores up to
    // release 1.5.0 do not mark the clients of gates.
    void expel(const routing::AgentId& agent);

    // True: there is more to do at once.
    bool turn(std::uint64_t now_ms);

    [[nodiscard]] bool has_waiting() const noexcept {
        return !refused_.empty() || !reminders_.empty();
    }

    // To be sent after the changes of turn() are published. The caller removes them.
    [[nodiscard]] std::deque<Reminder>& reminders() noexcept { return reminders_; }

    // Session keys and agents, since the start.
    [[nodiscard]] std::uint64_t ended() const noexcept { return ended_; }

    [[nodiscard]] std::uint64_t removed() const noexcept { return removed_; }

  private:
    struct Refused {
        routing::AgentId agent;
        std::uint64_t secret = 0;
        std::uint64_t due_ms = 0;
    };

    void review_slice(std::uint64_t now_ms);
    void enforce(const routing::AgentRecord& agent, Standing standing, std::uint64_t now_ms);
    // False: the new tenant has no room.
    [[nodiscard]] bool change_tenant(const routing::AgentRecord& agent, std::uint64_t now_ms);
    void remind(const routing::Registration& held);
    void remove(const routing::Registration& held);
    // True: more are due.
    bool remove_due(std::uint64_t now_ms);

    routing::Rib& rib_;
    Authenticator& authenticator_;
    bool is_wanted_ = false;
    std::optional<std::size_t> bucket_;  // the next one; nullopt: no review runs
    std::uint64_t begun_ms_ = 0;
    std::deque<Refused> refused_;     // of the last kGraceMs, oldest first
    std::deque<Reminder> reminders_;  // at most as many as the route table has places
    std::uint64_t ended_ = 0;
    std::uint64_t removed_ = 0;
};

}  // namespace posthaste::controlplane
