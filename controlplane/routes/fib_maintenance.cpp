// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/routes/fib_maintenance.h"

#include <algorithm>
#include <array>
#include <utility>

#include "controlplane/routes/warm_list.h"
#include "dataplane/stages/cache_samples.h"

namespace posthaste::controlplane {

namespace {

using routing::AgentId;

// Limits for each lcore and cycle.
constexpr std::size_t kWantedPerCycle = 64;
constexpr std::size_t kMisroutedPerCycle = 16;
constexpr std::size_t kUsesPerCycle = 256;
constexpr std::size_t kExpectedPerCycle = 128;

// Whether another router may have the agent or capability. That is so without an entry, with an
// entry that records "no pattern matches", and with a remote route that has expired or leads to
// a router that is out.
bool may_be_elsewhere(const routing::FibEntry* entry,
                      const routing::RouterMask& routers,
                      std::uint64_t now_ms) {
    if (entry == nullptr) {
        return true;
    }
    switch (entry->kind) {
        case routing::RouteKind::capability:
            return entry->provider_set() == 0;
        case routing::RouteKind::remote:
            return !entry->fresh(static_cast<std::uint32_t>(now_ms)) || routers.out(entry->router);
        case routing::RouteKind::local:
            break;
    }
    return false;
}

}  // namespace

FibMaintenance::FibMaintenance(routing::Fib& fib,
                               std::vector<LcoreRings> lcores,
                               const routing::DiscoveryOptions& discovery)
    : fib_(fib),
      lcores_(std::move(lcores)),
      discovery_(discovery),
      access_(fib.entry_count()),
      admission_(fib),
      rekeying_(fib) {}

void FibMaintenance::set_lcores(std::vector<LcoreRings> lcores) {
    lcores_ = std::move(lcores);
}

void FibMaintenance::turn(std::uint64_t now_ms) {
    take_wanted(now_ms);
    find_misrouted();
    admission_.turn(now_ms);
    warm(now_ms);
    take_uses(now_ms);
    access_.age(static_cast<std::uint32_t>(now_ms));
    if (rekeying_.step(now_ms) && rekeying_.state() == Rekeying::State::done) {
        expect(most_used_agents(now_ms));
    }
}

void FibMaintenance::take_wanted(std::uint64_t now_ms) {
    std::array<AgentId, kWantedPerCycle> agents;
    for (const LcoreRings& lcore : lcores_) {
        const unsigned count = lcore.wanted->pop(agents);
        for (unsigned i = 0; i < count; ++i) {
            // The agent may have been attached since the lcore looked.
            if (may_be_elsewhere(fib_.find(agents[i]), fib_.routers(), now_ms)) {
                static_cast<void>(discovery_.want(agents[i], now_ms));
            }
        }
    }
    discovery_.advance(now_ms);
}

RouteWaits::Answer FibMaintenance::answer(const AgentId& agent, std::uint64_t now_ms) const {
    if (!may_be_elsewhere(fib_.find(agent), fib_.routers(), now_ms)) {
        return RouteWaits::Answer::known;
    }
    // Another router may have answered that it knows the agent, and its claim is not yet in the
    // Fib.
    return discovery_.is_nowhere(agent) ? RouteWaits::Answer::unknown : RouteWaits::Answer::awaited;
}

RouteWaits::Answer FibMaintenance::find(const AgentId& agent,
                                        std::uint16_t port,
                                        std::uint64_t now_ms,
                                        const routing::ShareUser* sender) {
    const RouteWaits::Answer now = answer(agent, now_ms);
    if (now != RouteWaits::Answer::awaited ||
        discovery_.want(agent, now_ms, port + std::size_t{1}, sender) ||
        discovery_.waits_for(agent)) {
        return now;
    }
    return RouteWaits::Answer::unknown;  // too many questions are under way
}

void FibMaintenance::find_misrouted() {
    misrouted_.clear();
    std::array<dataplane::Misrouted, kMisroutedPerCycle> frames;
    for (const LcoreRings& lcore : lcores_) {
        const unsigned count = lcore.misrouted->pop(frames);
        misrouted_.insert(misrouted_.end(), frames.begin(), frames.begin() + count);
    }
}

void FibMaintenance::take_uses(std::uint64_t now_ms) {
    senders_.advance(now_ms);
    receivers_.advance(now_ms);
    std::array<dataplane::RouteUse, kUsesPerCycle> uses;
    for (const LcoreRings& lcore : lcores_) {
        const unsigned count = lcore.uses->pop(uses);
        dataplane::pass_cache_samples(std::span(uses).first(count), admission_, now_ms);
        for (const dataplane::RouteUse& use : std::span(uses).first(count)) {
            if (use.kind != dataplane::RouteUse::Kind::frame) {
                continue;
            }
            if (!use.is_extra) {
                access_.used(
                    use.agent_slot, use.version, use.at_ms, static_cast<std::uint32_t>(now_ms));
            }
            const bool is_sample = use.frames != 0;  // otherwise from subscriber_polls.h
            if (is_sample) {
                senders_.add(use.id, use.frames);
            }
            if (const routing::FibEntry* const entry = fib_.entry_of_slot(use.agent_slot)) {
                if (is_sample) {
                    receivers_.add(entry->agent, use.frames);
                }
                used_(*entry);
            }
        }
    }
}

void FibMaintenance::before_removal(const routing::FibEntry& entry) {
    access_.route_gone(entry.agent_slot);
}

void FibMaintenance::after_set(const routing::FibEntry& entry, std::uint64_t now_ms) {
    access_.route_changed(entry.agent_slot, entry.version, static_cast<std::uint32_t>(now_ms));
    discovery_.known(entry.agent);
    if (!awaited_.empty() && awaited_.erase(entry.agent) != 0) {
        expected_.push_back(entry.agent);
    }
}

void FibMaintenance::expect(const std::vector<AgentId>& agents) {
    if (!fib_.index().caches_some()) {
        return;
    }
    for (const AgentId& agent : agents) {
        if (fib_.find(agent) != nullptr) {
            expected_.push_back(agent);
        } else {
            awaited_.insert(agent);
        }
    }
}

void FibMaintenance::warm(std::uint64_t now_ms) {
    for (std::size_t i = 0; i < kExpectedPerCycle && !expected_.empty(); ++i) {
        admission_.warm(expected_.front(), now_ms);
        expected_.pop_front();
    }
}

std::vector<FibMaintenance::Used> FibMaintenance::most_used(std::size_t count,
                                                            std::uint64_t now_ms) const {
    std::vector<Used> all;
    for (const auto& use : access_.top(count, static_cast<std::uint32_t>(now_ms))) {
        if (const routing::FibEntry* const entry = fib_.entry_of_slot(use.agent_slot)) {
            all.push_back({entry, use});
        }
    }
    return all;
}

std::vector<AgentId> FibMaintenance::most_used_agents(std::uint64_t now_ms) const {
    std::vector<AgentId> agents;
    for (const Used& used : most_used(kWarmMax, now_ms)) {
        agents.push_back(used.entry->agent);
    }
    return agents;
}

}  // namespace posthaste::controlplane
