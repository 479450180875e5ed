// SPDX-License-Identifier: BSD-3-Clause
// A Fib for tests without EAL: a map, with agent slots and a mask of routers.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "routing/lookup/router_mask.h"
#include "routing/rib/fib_writer.h"

namespace posthaste::support {

struct FibChange {
    bool remove = false;  // only entry.agent is valid
    routing::FibEntry entry;
    std::uint32_t last_heard_ms = 0;
};

class MapFib : public routing::FibTable {
  public:
    std::map<routing::AgentId, routing::FibEntry> entries;
    std::size_t free_entries = ~std::size_t{0};  // until a grace period ends
    bool keeps_changes = false;
    std::vector<FibChange> changes;
    routing::RouterMask mask;
    std::map<routing::AgentId, std::uint32_t> heard;  // heartbeats, as a test sets them

    [[nodiscard]] const routing::FibEntry* find(const routing::AgentId& agent) const override {
        const auto found = entries.find(agent);
        return found == entries.end() ? nullptr : &found->second;
    }

    [[nodiscard]] const routing::FibEntry* of_slot(std::uint32_t agent_slot) const override {
        return slots_[agent_slot] ? find(*slots_[agent_slot]) : nullptr;
    }

    [[nodiscard]] const routing::FibEntry* set(const routing::FibEntry& entry,
                                               std::uint32_t last_heard_ms) override {
        if (free_entries == 0) {
            return nullptr;
        }
        --free_entries;
        const auto [at, added] = entries.try_emplace(entry.agent);
        const std::uint32_t agent_slot = added ? take_slot() : at->second.agent_slot;
        std::uint32_t& heard_ms = heard[entry.agent];
        const bool keeps_later = !added && at->second.kind == routing::RouteKind::local &&
                                 entry.kind == routing::RouteKind::local;
        if (!keeps_later || static_cast<std::int32_t>(last_heard_ms - heard_ms) > 0) {
            heard_ms = last_heard_ms;
        }
        at->second = entry;
        at->second.agent_slot = agent_slot;
        slots_[agent_slot] = entry.agent;
        if (keeps_changes) {
            changes.push_back({false, at->second, last_heard_ms});
        }
        return &at->second;
    }

    void remove(const routing::AgentId& agent) override {
        const routing::AgentId id = agent;
        const auto found = entries.find(id);
        slots_[found->second.agent_slot].reset();
        free_.push_back(found->second.agent_slot);
        entries.erase(found);
        if (keeps_changes) {
            changes.emplace_back().remove = true;
            changes.back().entry.agent = id;
        }
    }

    [[nodiscard]] std::uint32_t last_heard_ms(const routing::FibEntry& entry) const override {
        const auto found = heard.find(entry.agent);
        return found == heard.end() ? 0 : found->second;
    }

    [[nodiscard]] bool is_out(std::uint16_t router) const override { return mask.out(router); }

  private:
    std::uint32_t take_slot() {
        if (free_.empty()) {
            slots_.emplace_back();
            return static_cast<std::uint32_t>(slots_.size() - 1);
        }
        const std::uint32_t agent_slot = free_.back();
        free_.pop_back();
        return agent_slot;
    }

    std::vector<std::optional<routing::AgentId>> slots_;
    std::vector<std::uint32_t> free_;
};

// A Rib, and what becomes of its changes in a router without a cluster.
class WatchedRib : public routing::Rib {
  public:
    explicit WatchedRib(const routing::RibLimits& limits,
                        const routing::KeyHash::Key& key = routing::KeyHash::random_key())
        : Rib(limits, key) {
        fib_.keeps_changes = true;
    }

    // Changes of the Fib since the last call.
    [[nodiscard]] std::vector<FibChange> take_changes() {
        write();
        return std::exchange(fib_.changes, {});
    }

    [[nodiscard]] std::vector<routing::OfferChange> take_offer_changes() {
        write();
        return writer_.take_offer_changes();
    }

  private:
    void write() { static_cast<void>(writer_.write_changes()); }

    MapFib fib_;
    routing::FibWriter writer_{*this, fib_};
};

}  // namespace posthaste::support
