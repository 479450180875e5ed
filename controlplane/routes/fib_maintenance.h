// SPDX-License-Identifier: BSD-3-Clause
// FibMaintenance: upkeep of the lcores' lookups. Control thread only; the work of a cycle is
// bounded.
//
// Each cycle it reads the lcores' rings. Unknown agents go to Discovery and samples of used
// routes to AccessLog. Frames that other routers sent here in error are collected for the
// caller. It continues a change of the hash key. It also fills a partial route table: by the
// samples, after the start with the agents most used in the last run, and after a change of the
// key, which empties the table, with those most used now.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <span>
#include <unordered_set>
#include <utility>
#include <vector>

#include "controlplane/routes/rekeying.h"
#include "controlplane/routes/route_waits.h"
#include "controlplane/routes/top_talkers.h"
#include "dataplane/stages/misrouted.h"
#include "dataplane/stages/route_use.h"
#include "routing/lookup/cache_admission.h"
#include "routing/lookup/fib.h"
#include "routing/rib/access_log.h"
#include "routing/rib/discovery.h"
#include "routing/rib/rib.h"

namespace posthaste::controlplane {

// The rings of one lcore. Its Worker owns them.
struct LcoreRings {
    dataplane::SpscRing<routing::AgentId>* wanted;
    dataplane::SpscRing<dataplane::Misrouted>* misrouted;
    dataplane::SpscRing<dataplane::RouteUse>* uses;
};

class FibMaintenance {
  public:
    // The Fib and the rings must outlive the object.
    FibMaintenance(routing::Fib& fib,
                   std::vector<LcoreRings> lcores,
                   const routing::DiscoveryOptions& discovery = {});

    // For lcores that did not exist when the object was made.
    void set_lcores(std::vector<LcoreRings> lcores);

    // One cycle.
    void turn(std::uint64_t now_ms);

    // Frames that arrived here in error, found by the last cycle. The next cycle discards them.
    [[nodiscard]] std::vector<dataplane::Misrouted> take_misrouted() {
        return std::exchange(misrouted_, {});
    }

    // Whether messages can reach the agent now. If not, other routers are asked, on behalf of the
    // port that the message came from.
    [[nodiscard]] RouteWaits::Answer find(const routing::AgentId& agent,
                                          std::uint16_t port,
                                          std::uint64_t now_ms,
                                          const routing::ShareUser* sender = nullptr);
    // The answer of the other routers to find().
    [[nodiscard]] RouteWaits::Answer answer(const routing::AgentId& agent,
                                            std::uint64_t now_ms) const;

    // To be called around a change of the Fib: before an entry is removed, and after the new one
    // is set.
    void before_removal(const routing::FibEntry& entry);
    void after_set(const routing::FibEntry& entry, std::uint64_t now_ms);

    // Agents of the last run, at most kWarmMax. Known agents go into the route cache now, the
    // others when they appear.
    void expect(const std::vector<routing::AgentId>& agents);

    // An agent's entry and its use.
    struct Used {
        const routing::FibEntry* entry;
        routing::AccessLog::Use use;
    };

    [[nodiscard]] std::vector<Used> most_used(std::size_t count, std::uint64_t now_ms) const;
    [[nodiscard]] std::vector<routing::AgentId> most_used_agents(std::uint64_t now_ms) const;

    // The observer gets the route of each sampled frame.
    void on_use(std::function<void(const routing::FibEntry&)> observer) {
        used_ = std::move(observer);
    }

    [[nodiscard]] const routing::AccessLog& access() const noexcept { return access_; }

    [[nodiscard]] const TopTalkers& senders() const noexcept { return senders_; }

    [[nodiscard]] const TopTalkers& receivers() const noexcept { return receivers_; }

    [[nodiscard]] routing::Discovery& discovery() noexcept { return discovery_; }

    [[nodiscard]] Rekeying& rekeying() noexcept { return rekeying_; }

    [[nodiscard]] routing::CacheAdmission& admission() noexcept { return admission_; }

    // Expected agents that have an entry, and wait for the next cycles.
    [[nodiscard]] std::uint64_t still_to_warm() const noexcept { return expected_.size(); }

  private:
    void take_wanted(std::uint64_t now_ms);
    void find_misrouted();
    void take_uses(std::uint64_t now_ms);
    void warm(std::uint64_t now_ms);

    routing::Fib& fib_;
    std::vector<LcoreRings> lcores_;
    routing::Discovery discovery_;
    routing::AccessLog access_;
    routing::CacheAdmission admission_;
    TopTalkers senders_;
    TopTalkers receivers_;
    Rekeying rekeying_;
    std::vector<dataplane::Misrouted> misrouted_;
    std::function<void(const routing::FibEntry&)> used_ = [](const routing::FibEntry&) {};
    std::deque<routing::AgentId> expected_;
    std::unordered_set<routing::AgentId, routing::AgentIdHash>
        awaited_;  // expected agents that have no entry yet
};

}  // namespace posthaste::controlplane
