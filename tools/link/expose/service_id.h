// SPDX-License-Identifier: BSD-3-Clause
// ServiceId: registers the id of the key file as a second agent, while no other process has it.
//
// Callers of earlier releases accept no other id. Present ones connect to the process's own id, so
// their streams do not depend on who has this one.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "tools/link/quic/connections.h"

namespace posthaste::link {

class ServiceId {
  public:
    struct Settings {
        AgentOptions options;
        ph_key key;
        Credentials credentials;
        std::size_t streams_max;  // as for Connections
    };

    // `context` is that of the process's own agent. `changed` is called when one of the results
    // below may have changed.
    ServiceId(const ConnectionContext& context, Settings settings, Callback changed);

    // Null while this process does not have the id.
    [[nodiscard]] Agent* agent() { return state_ == State::held ? &*agent_ : nullptr; }

    // It has the id, or has found that it is not free.
    [[nodiscard]] bool is_settled() const { return is_settled_; }

    // An id that is not wanted is given up after its last stream.
    void want(bool wanted);
    // Gives it up at once.
    void close();

    [[nodiscard]] bool is_deregistering() const { return state_ == State::ending; }

  private:
    enum class State : std::uint8_t { absent, asking, registering, held, ending };

    void step();
    void ask_holder();
    void take_answer(ph_error error, std::string_view data, Time asked_at);
    void claim();
    void follow_state(ph_state state, ph_error error);
    void give_up();
    void settle(State state, Duration pause);
    [[nodiscard]] std::size_t streams() const;

    ConnectionContext context_;
    Settings settings_;
    Callback changed_;
    State state_ = State::absent;
    bool wanted_ = false;
    bool is_settled_ = false;
    std::optional<Agent> agent_;
    std::optional<Connections> connections_;
    Timer step_;
};

}  // namespace posthaste::link
