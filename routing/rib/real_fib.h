// SPDX-License-Identifier: BSD-3-Clause
// RealFib: the Fib that lcores read, as the FibWriter writes it.
#pragma once

#include <cstdint>
#include <span>

#include "routing/lookup/fib.h"
#include "routing/rib/fib_writer.h"

namespace posthaste::routing {

class RealFib : public FibTable {
  public:
    // `fib` must outlive the object.
    explicit RealFib(Fib& fib) : fib_(fib) {}

    [[nodiscard]] const FibEntry* find(const AgentId& agent) const override {
        return fib_.find(agent);
    }

    [[nodiscard]] const FibEntry* of_slot(std::uint32_t agent_slot) const override {
        return fib_.entry_of_slot(agent_slot);
    }

    [[nodiscard]] const FibEntry* set(const FibEntry& entry, std::uint32_t last_heard_ms) override {
        return fib_.put(entry, last_heard_ms);
    }

    void remove(const AgentId& agent) override { fib_.remove(agent); }

    [[nodiscard]] std::uint32_t last_heard_ms(const FibEntry& entry) const override {
        return fib_.last_heard_ms(entry);
    }

    [[nodiscard]] bool is_out(std::uint16_t router) const override {
        return fib_.routers().out(router);
    }

    void set_session_key(std::uint32_t agent_slot, const SessionKey& key) override {
        fib_.session_keys().set(agent_slot, key);
    }

    void prefetch(std::span<const AgentId* const> agents) const override { fib_.prefetch(agents); }

  private:
    Fib& fib_;
};

}  // namespace posthaste::routing
