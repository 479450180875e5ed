// SPDX-License-Identifier: BSD-3-Clause
// AgentsModule: serves registrations and the first messages to unknown capabilities, ends leases,
// and keeps the index of capabilities. Control thread only.
#pragma once

#include <array>
#include <cstdint>
#include <expected>
#include <functional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "controlplane/agents/capabilities.h"
#include "controlplane/agents/foreign_offers.h"
#include "controlplane/agents/offer_acks.h"
#include "controlplane/agents/patterns.h"
#include "controlplane/agents/registrar.h"
#include "controlplane/agents/share_reports.h"
#include "controlplane/core/frame_io.h"
#include "controlplane/core/module.h"
#include "controlplane/core/publisher.h"
#include "controlplane/core/tables.h"
#include "controlplane/identity/identity_module.h"
#include "controlplane/memory/memory_guard.h"
#include "controlplane/memory/table_alarm.h"
#include "controlplane/neighbours/neighbours_module.h"
#include "controlplane/policy/policies.h"
#include "controlplane/process/builder.h"
#include "controlplane/process/spare_threads.h"
#include "controlplane/store/store_module.h"

namespace posthaste::controlplane {

// The tenants that share tables. Agents without a tenant count as one, if a port admits them.
[[nodiscard]] std::vector<std::uint64_t> sharing_tenants(const Config& config);

class AgentsModule final : public Module {
  public:
    struct Parts {
        const Config& config;
        Tables& tables;
        Publisher& publisher;
        const Workers& workers;
        FrameIo& io;
        Builder& builder;
        SpareThreads& spare_threads;
        const MemoryGuard& memory_guard;
        StoreModule& store;
        NeighboursModule& neighbours;
        const Policies& policies;
        const RouterTable& router_table;
        routing::FibWriter& fib_writer;
        routing::Discovery& discovery;
        const routing::AccessLog& access;
        IdentityModule& identity;
        Completeness& completeness;
    };

    // An agent has registered or deregistered. Its change is not in the Fib yet.
    using Registered = std::function<void(const routing::AgentId& agent)>;

    static const ModuleInterface kInterface;
    static constexpr std::array kPhases{
        Phase::collect, Phase::admit, Phase::timers, Phase::answer, Phase::upkeep, Phase::routes};

    explicit AgentsModule(const Parts& parts);

    [[nodiscard]] std::expected<void, std::string> configure(const Config& config,
                                                             std::uint64_t now_ms) override;
    [[nodiscard]] std::expected<void, std::string> start(std::uint64_t now_ms) override;
    [[nodiscard]] bool poll(Phase phase, std::uint64_t now_ms) override;
    [[nodiscard]] bool is_work_pending() const override;
    void contribute(dataplane::ForwardingState& state) const override;
    void report(Json& snapshot) override;
    void begin_drain(std::uint64_t now_ms) override;

    void on_registered(Registered observer) { registered_ = std::move(observer); }

    // Why no new agent can register here; empty: one can.
    [[nodiscard]] std::string_view refusal_of_newcomers() const;

    [[nodiscard]] Capabilities& capabilities() noexcept { return capabilities_; }

    // Whether workers see all changes of offers up to this time, with their patterns compiled.
    [[nodiscard]] bool has_published(std::uint64_t until_ms, bool with_slow) const noexcept {
        return capabilities_.index().has_published_all(until_ms, with_slow) &&
               patterns_.has_installed(until_ms);
    }

    [[nodiscard]] const ForeignOffers& foreign_offers() const noexcept { return foreign_offers_; }

    [[nodiscard]] Patterns& patterns() noexcept { return patterns_; }

    [[nodiscard]] Registrar& registrar() noexcept { return registrar_; }

  private:
    void receive_frames();
    void prefetch_senders(std::span<const dataplane::Punted> requests) const;
    [[nodiscard]] bool was_host_learnt_lately(const routing::Endpoint& host, std::uint64_t now_ms);
    void note_refusal();
    [[nodiscard]] routing::RouterCondition condition_for_newcomers() const;
    void serve_registration(unsigned worker, const dataplane::Punted& punted, std::uint64_t now_ms);
    void serve_tried_registrations(std::uint64_t now_ms);
    void answer_copy(std::uint16_t port,
                     std::span<const std::uint8_t> frame,
                     const ControlOutcome& outcome,
                     std::uint64_t now_ms);
    // True: a copy of the answer waits until the offers are applied and the store has the change.
    [[nodiscard]] bool hold_answer(unsigned worker,
                                   std::uint16_t port,
                                   std::span<const std::uint8_t> answer,
                                   const ControlOutcome& outcome,
                                   std::uint64_t now_ms);
    void send_offer_acks(std::uint64_t now_ms);
    void note_registered(const ControlOutcome& outcome, std::uint64_t now_ms);
    void note_load(const ControlOutcome& outcome);
    void serve_capability(unsigned worker, const dataplane::Punted& punted, std::uint64_t now_ms);
    void apply_changes(std::uint64_t now_ms);
    void set_unreachable(const ClosedPort& closed, std::uint64_t now_ms);
    [[nodiscard]] std::uint32_t told_heartbeat_ms() const;
    void update_retry_rate(std::uint64_t now_ms);
    void hold_leases_of_herds(std::uint64_t now_ms);
    [[nodiscard]] bool expire_leases(std::uint64_t now_ms);
    void watch_names();
    void watch_shares(std::uint64_t now_ms);

    Parts parts_;
    routing::Rib& rib_;
    ForeignOffers foreign_offers_;
    Capabilities capabilities_;
    Patterns patterns_;
    OfferAcks offer_acks_{rib_, capabilities_.index(), patterns_, parts_.publisher};
    Registrar registrar_;
    Registered registered_ = [](const routing::AgentId&) {};
    std::array<TableAlarm, 3> alarms_;  // in the order of watch_names()
    ShareReports shares_;
    std::vector<std::uint32_t> hosts_learnt_;        // by hash: the rest of it, plus the time
    std::vector<std::uint32_t> herds_back_at_ms_;    // as last read, by port
    std::uint32_t retries_per_second_ = UINT32_MAX;  // as the workers are told
    bool has_started_ = false;
    std::uint64_t crashed_providers_ = 0;
    bool draining_ = false;
};

}  // namespace posthaste::controlplane
