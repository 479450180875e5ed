// SPDX-License-Identifier: BSD-3-Clause
// SilenceModule: keeps new work from providers whose heartbeats are missing. Control thread only.
//
// It looks at all agents in turn, and watches those that are late. At a crowded router idle agents
// are always late. There it watches the receivers of sampled frames and of pub/sub polls, and asks
// them for a heartbeat. Providers that were restored at startup are watched until their first one.
#pragma once

#include <map>
#include <vector>

#include "controlplane/agents/agents_module.h"
#include "controlplane/agents/outage_notices.h"
#include "controlplane/core/frame_io.h"
#include "controlplane/core/module.h"
#include "controlplane/core/tables.h"
#include "controlplane/core/workers.h"
#include "controlplane/neighbours/neighbours_module.h"
#include "controlplane/ports/rates.h"
#include "controlplane/routes/fib_maintenance.h"

namespace posthaste::controlplane {

class SilenceModule final : public Module {
  public:
    struct Parts {
        Tables& tables;
        const Publisher& publisher;
        const Workers& workers;
        FrameIo& io;
        const Rates& rates;
        NeighboursModule& neighbours;
        FibMaintenance& maintenance;
        AgentsModule& agents;
    };

    static constexpr std::array kPhases{Phase::timers};

    explicit SilenceModule(const Parts& parts);

    [[nodiscard]] std::expected<void, std::string> start(std::uint64_t now_ms) override;
    [[nodiscard]] bool poll(Phase phase, std::uint64_t now_ms) override;

    [[nodiscard]] OutageNotices& outage_notices() noexcept { return outage_notices_; }

  private:
    struct Watch {
        std::uint64_t heard_ms = 0;
        std::uint64_t silent_at_ms = 0;
        std::uint64_t process = 0;         // 0: not known
        std::uint64_t brief_until_ms = 0;  // a silence that ends before this is no outage
        std::uint64_t ask_at_ms = 0;
        bool is_restored = false;             // and not heard since the start
        const char* absence = nullptr;        // why it counts as silent at once
        std::optional<routing::Load> load{};  // its own, once it counts as silent
    };

    [[nodiscard]] bool is_worker_still();
    [[nodiscard]] bool is_crowded() const;
    [[nodiscard]] std::uint64_t heard_ms(const routing::AgentRecord& agent) const;
    [[nodiscard]] bool has_rivals(const routing::AgentRecord& provider) const;
    void watch_restored(std::uint64_t started_ms);
    void look_at_next(std::uint64_t passed_ms);
    void look_at(const routing::AgentRecord& agent);
    Watch& watch(const routing::AgentRecord& provider);
    // False: the watch has ended.
    [[nodiscard]] bool follow(const routing::AgentId& id, Watch& watch);
    void report_return(const routing::AgentRecord& agent, const Watch& watch);
    void ask(const routing::Registration& provider);

    Parts parts_;
    routing::Rib& rib_;
    OutageNotices outage_notices_;
    std::map<routing::AgentId, Watch> watched_;
    routing::AgentId followed_;   // last
    std::uint64_t round_ms_ = 0;  // that have passed of this round over all agents
    std::size_t bucket_ = 0;
    std::optional<std::uint64_t> started_ms_;  // until the restored providers are watched
    std::uint64_t now_ms_ = 0;                 // of the last turn
    std::uint64_t behind_ms_ = 0;              // when this router may last have missed heartbeats
    std::vector<std::pair<std::uint64_t, std::uint64_t>> loops_;  // of each worker, and since when
};

}  // namespace posthaste::controlplane
