// SPDX-License-Identifier: BSD-3-Clause
// IdentityModule: decides who may have an id. It probes the holders of contested ids, and has the
// commands about tenants, owners and refusals. Control thread only.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "controlplane/command/event_log.h"
#include "controlplane/core/control_clock.h"
#include "controlplane/core/frame_io.h"
#include "controlplane/core/module.h"
#include "controlplane/core/publisher.h"
#include "controlplane/core/tables.h"
#include "controlplane/core/workers.h"
#include "controlplane/identity/authenticator.h"
#include "controlplane/identity/identity_report.h"
#include "controlplane/identity/ownership.h"
#include "controlplane/identity/session_review.h"
#include "controlplane/neighbours/neighbours_module.h"
#include "controlplane/ports/ports.h"
#include "controlplane/store/store_module.h"

namespace posthaste::controlplane {

class IdentityModule final : public Module {
  public:
    struct Parts {
        const Config& config;
        const ControlClock& clock;
        Tables& tables;
        const Publisher& publisher;
        const Workers& workers;
        FrameIo& io;
        EventLog& events;
        const Ports& ports;
        NeighboursModule& neighbours;
        StoreModule& store;
        Builder& spare_threads;
    };

    // Serves a request again whose contest is over, or whose keys were checked.
    using Decided = std::function<void(KeyWork::Request& request, std::uint64_t now_ms)>;

    static const ModuleInterface kInterface;
    static constexpr std::array kPhases{
        Phase::admit, Phase::timers, Phase::answer, Phase::upkeep, Phase::every_second};

    explicit IdentityModule(const Parts& parts);

    [[nodiscard]] std::expected<void, std::string> configure(const Config& config,
                                                             std::uint64_t now_ms) override;
    [[nodiscard]] bool poll(Phase phase, std::uint64_t now_ms) override;

    [[nodiscard]] bool is_work_pending() const override {
        return ownership_.contests() + key_work_.waiting() > 0 || review_.has_waiting();
    }

    void report(Json& snapshot) override;

    void begin_drain(std::uint64_t /*now_ms*/) override { ownership_.set_draining(); }

    void on_decided(Decided serve) { decided_ = std::move(serve); }

    // Refuses these secrets although the configuration has them, and removes their agents.
    void refuse_secrets(const std::set<std::uint64_t>& secrets) {
        if (authenticator_.refuse_secrets(secrets)) {
            review_.begin();
        }
    }

    // See Authenticator::follow_peers(). Removes the agents that are no longer admitted.
    void follow_peers(bool have_tenants) {
        if (authenticator_.follow_peers(have_tenants)) {
            review_.begin();
        }
    }

    [[nodiscard]] Ownership& ownership() noexcept { return ownership_; }

    [[nodiscard]] Authenticator& authenticator() noexcept { return authenticator_; }

    // identity_report.h has the keys of both.
    [[nodiscard]] Outcome show_tenants();
    [[nodiscard]] Outcome show_refusals(const RefusalQuery& query);

    // {agent, key_id: the id follows from a key, released, conflict: the last one, string|null,
    // conflict_ago_ms: number|null, holders: [{router, router_down, key: fingerprint|null, tenant,
    // port, endpoint: string|null (at another router)}]}
    [[nodiscard]] Outcome show_owner(const routing::AgentId& agent);

    // {agent, for_ms, outcome: "released"}
    [[nodiscard]] Outcome release_id(const routing::AgentId& agent);

  private:
    void serve_contests(std::uint64_t now_ms);
    [[nodiscard]] bool serve_checked(std::uint64_t now_ms);
    void tell_refusals();
    void tell_removals();
    void send_reminders();
    void send_notice(const routing::AgentId& agent,
                     const routing::Endpoint& at,
                     routing::ErrorCode code,
                     std::string_view text);
    void send_probe(const OwnershipOutput::Probe& probe);

    Parts parts_;
    Ownership ownership_;
    KeyWork key_work_;
    Authenticator authenticator_;
    SessionReview review_;
    std::optional<std::uint64_t>
        loaded_;  // as the store last said; nullopt: the workers do not run yet
    std::uint64_t removals_told_ = 0;
    Decided decided_ = [](KeyWork::Request&, std::uint64_t) {};
};

}  // namespace posthaste::controlplane
