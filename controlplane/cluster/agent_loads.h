// SPDX-License-Identifier: BSD-3-Clause
// AgentLoads: carries the load of agents between the agent slots that lcores read and the route
// plane. Control thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "routing/base/agent_id.h"
#include "routing/lookup/fib.h"
#include "routing/lookup/load_table.h"

namespace posthaste::controlplane {

class AgentLoads {
  public:
    virtual ~AgentLoads() = default;

    // The load of a local agent; nullopt: the Fib has no such agent.
    [[nodiscard]] virtual std::optional<routing::Load> local(
        const routing::AgentId& agent) const = 0;
    // Sets the load of a remote agent. False: the Fib has no such agent.
    virtual bool set_remote(const routing::AgentId& agent, routing::Load load) = 0;

    struct Moved {
        routing::AgentId agent;
        routing::Load load;
    };

    // Checks the next `agent_slots` agent slots and appends the local agents whose load has changed
    // since the last check. True: the end was reached, and the next call starts again at the first
    // agent slot.
    [[nodiscard]] virtual bool take_moved(std::size_t agent_slots, std::vector<Moved>& moved) = 0;
};

// The loads in the agent slots of the Fib. Keeps 4 bytes for each agent slot.
class FibLoads final : public AgentLoads {
  public:
    static constexpr std::size_t kMovedMax = 512;  // take_moved() stops after so many

    // `fib` must outlive the object.
    explicit FibLoads(routing::Fib& fib) : fib_(fib), seen_(fib.entry_count()) {}

    [[nodiscard]] std::optional<routing::Load> local(const routing::AgentId& agent) const override;
    bool set_remote(const routing::AgentId& agent, routing::Load load) override;
    [[nodiscard]] bool take_moved(std::size_t agent_slots, std::vector<Moved>& moved) override;

  private:
    routing::Fib& fib_;
    std::vector<std::uint32_t> seen_;  // by agent slot: the load rank at the last check
    std::uint32_t next_ = 0;
};

}  // namespace posthaste::controlplane
