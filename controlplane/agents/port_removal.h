// SPDX-License-Identifier: BSD-3-Clause
// PortRemoval: removes all agents of a port, some in each turn, and answers when that is on disk.
//
// Agents of the configuration file stay. Agents that register meanwhile may stay, too.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "controlplane/agents/agent_commands.h"
#include "controlplane/command/streaming_reply.h"

namespace posthaste::controlplane {

class PortRemoval final : public StreamingReply {
  public:
    // It ends after `wait_ms` at the latest.
    PortRemoval(const AgentCommands::Parts& parts, std::uint16_t port, std::uint64_t wait_ms)
        : parts_(parts), port_(port), until_ms_(parts.clock.now_ms() + wait_ms) {}

    // The answer of AgentCommands::remove_agents().
    [[nodiscard]] std::optional<Answer> next() override;

    [[nodiscard]] bool is_endless() const override { return false; }

    [[nodiscard]] bool has_work() const override {
        return !looked_at_all_ && parts_.store.refusal().empty();
    }

  private:
    void remove_some();
    [[nodiscard]] Answer answer(bool finished) const;

    AgentCommands::Parts parts_;
    std::uint16_t port_;
    std::uint64_t until_ms_;
    std::size_t buckets_ = 0;  // of the table of agents
    std::size_t bucket_ = 0;   // the next to look at
    bool looked_at_all_ = false;
    std::uint64_t removed_ = 0;
    std::uint64_t ticket_ = 0;  // of SavedAgents, for the last change
};

}  // namespace posthaste::controlplane
