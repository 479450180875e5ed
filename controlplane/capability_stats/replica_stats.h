// SPDX-License-Identifier: BSD-3-Clause
// ReplicaStats: what each local provider has reported in its current session. It keeps the series
// of ExportedNames equal to the sum of their replicas. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <vector>

#include "controlplane/capability_stats/exported_names.h"
#include "controlplane/capability_stats/stats_report.h"
#include "routing/base/agent_id.h"
#include "routing/base/token_bucket.h"

namespace posthaste::controlplane {

class ReplicaStats {
  public:
    static constexpr std::uint32_t kReportsPerSecond = 32;  // of one agent

    enum class OfferState : std::uint8_t { available, draining, withdrawn, unreachable };

    // The router's view of the providers.
    struct Providers {
        std::function<std::uint32_t(const routing::AgentId&)> token_of;  // 0: it has no session
        std::function<OfferState(const routing::AgentId&, const OfferKey&)> state_of;
    };

    struct Limits {
        std::size_t offers_per_agent = 0;
        std::size_t offers = 0;
    };

    enum class Admission : std::uint8_t { fresh, duplicate, rate_limited };

    // `names` must outlive this object.
    ReplicaStats(ExportedNames& names, Providers providers)
        : names_(names), providers_(std::move(providers)) {}

    // Further offers count in their series, but without gauges.
    void set_limits(const Limits& limits) noexcept { limits_ = limits; }

    // For an authenticated report. If it is fresh, add() must follow for its offers.
    [[nodiscard]] Admission admit(const routing::AgentId& agent,
                                  std::uint64_t sequence,
                                  std::uint64_t now_ms);
    void add(const routing::AgentId& agent,
             routing::TenantSlot tenant,
             std::uint64_t sequence,
             const OfferReport& report,
             std::uint64_t now_ms);

    // Null: the agent has not reported on this offer.
    [[nodiscard]] const RequestStats* find(const routing::AgentId& agent,
                                           const OfferKey& offer) const;

    // Examines the next few agents, and removes what has ended. False: the pass has ended.
    [[nodiscard]] bool sweep(std::uint64_t now_ms);

  private:
    struct Row {
        OfferKey offer{};
        RequestStats stats{};
        std::uint64_t sequence = 0;  // of the report that set the gauges
        std::uint64_t reported_ms = 0;
        ExportedNames::SeriesPtr counted_in{};  // null: its gauges count nowhere
        bool is_available = false;
    };

    struct Replica {
        std::uint32_t token = 0;
        routing::TokenBucket rate{kReportsPerSecond};
        SeenReports seen{};
        std::vector<Row> rows{};
    };

    static void detach(Row& row);
    void attach(Row& row, OfferState state);
    void remove_rows(Replica& replica);
    void refresh(const routing::AgentId& agent, Replica& replica, std::uint64_t now_ms);

    ExportedNames& names_;
    Providers providers_;
    Limits limits_;
    std::map<routing::AgentId, Replica> replicas_;  // a tree grows without a pause
    std::size_t row_count_ = 0;
    routing::AgentId sweep_from_;
};

}  // namespace posthaste::controlplane
