// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/store/saved_agents.h"

#include <utility>

namespace posthaste::controlplane {

using routing::AgentId;
using routing::Origin;

namespace {

constexpr std::size_t kBucketsAtStart = 64;

}  // namespace

SavedAgents::SavedAgents(routing::Rib& rib, Store& store, std::vector<SavedPort> ports)
    : rib_(rib),
      store_(store),
      ports_(std::move(ports)),
      awaited_(kBucketsAtStart,
               routing::KeyedIdHash{routing::KeyHash(routing::KeyHash::random_key())}) {}

tl::expected<void, std::string> SavedAgents::load(std::uint64_t now_ms,
                                                  const std::function<void()>& after_batch) {
    auto loaded = store_.load([&](std::span<StoredAgent> batch) {
        for (StoredAgent& stored : batch) {
            load_one(stored, now_ms);
        }
        after_batch();
    });
    // From now on the Rib reports every change, for the file.
    rib_.note_persist_changes();
    return loaded;
}

void SavedAgents::load_one(StoredAgent& stored, std::uint64_t now_ms) {
    const AgentId agent = stored.agent;
    const Restored outcome = restore(rib_, stored, ports_, now_ms);
    if (outcome == Restored::added) {
        ++loaded_;
        return;
    }
    ++skipped_;
    // Without room the agent stays in the file, since it was told that it is registered. A later
    // start with more room restores it.
    if (outcome != Restored::no_room) {
        touch(agent);
    }
}

void SavedAgents::load_late(std::uint64_t now_ms) {
    for (StoredAgent& stored : store_.take_late()) {
        load_one(stored, now_ms);
    }
}

void SavedAgents::touch(const AgentId& agent) {
    std::uint64_t& ticket = awaited_[agent];
    if (ticket > handed_) {
        return;  // the waiting change will contain the latest state of the agent
    }
    ticket = ++last_;
    pending_.push_back({.agent = agent, .number = ticket});
}

void SavedAgents::save_unawaited(const AgentId& agent) {
    if (pending_.size() < kPendingMax / 2) {
        pending_.push_back({.agent = agent, .number = ++last_});
    }
}

StoreChange SavedAgents::change_of(const AgentId& agent) const {
    const routing::AgentRecord* const record = rib_.find_agent(agent);
    if (record == nullptr || record->registration.origin != Origin::registered) {
        return agent;
    }
    return stored_from(rib_, *record, ports_);
}

void SavedAgents::turn() {
    for (const AgentId& agent : rib_.take_persist_changes()) {
        touch(agent);
    }
    while (!pending_.empty() && store_.has_room()) {
        Ticket ticket = pending_.front();
        ticket.change = store_.put(change_of(ticket.agent));
        handed_ = ticket.number;
        pending_.pop_front();
        handed_over_.push_back(ticket);
    }
    const std::uint64_t durable = store_.durable();
    while (!handed_over_.empty() && handed_over_.front().change <= durable) {
        const Ticket& ticket = handed_over_.front();
        settled_ = ticket.number;
        const auto last = awaited_.find(ticket.agent);
        if (last != awaited_.end() && last->second == ticket.number) {
            awaited_.erase(last);
        }
        handed_over_.pop_front();
    }
}

std::uint64_t SavedAgents::awaited(const AgentId& agent) const {
    const auto last = awaited_.find(agent);
    return last == awaited_.end() ? 0 : last->second;
}

std::string_view SavedAgents::refusal() const noexcept {
    if (store_.failing()) {
        return "this router cannot write its store";
    }
    return pending_.size() >= kPendingMax ? "too many registrations wait for the store" : "";
}

SavedAgentsCounts SavedAgents::counts() const noexcept {
    return {.loaded = loaded_,
            .skipped = skipped_,
            .pending = pending_.size(),
            .awaited = awaited_.size()};
}

}  // namespace posthaste::controlplane
