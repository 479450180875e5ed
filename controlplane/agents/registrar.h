// SPDX-License-Identifier: BSD-3-Clause
// Registrar: serves hello, register, deregister and query frames, and builds error replies.
//
// Control thread only. It is a state machine over the Rib, without sockets or clock. The answer
// is built in place of the request and is never larger. A refused request changes nothing.
// Agents can register on edge ports only. The ports share the rate of requests; each has a rate of
// errors of its own. Tenants and their sockets share the requests of a port.
#pragma once

#include <array>
#include <cstdint>
#include <expected>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "controlplane/agents/cluster_admission.h"
#include "controlplane/agents/come_backs.h"
#include "controlplane/agents/pattern_validator.h"
#include "controlplane/agents/query.h"
#include "controlplane/agents/register_request.h"
#include "controlplane/agents/share_reports.h"
#include "controlplane/agents/tenant_query.h"
#include "controlplane/identity/authenticator.h"
#include "dataplane/burst/forwarding_state.h"
#include "routing/base/sender_shares.h"
#include "routing/base/shared_rate.h"
#include "routing/frame/drop.h"
#include "routing/frame/frame.h"
#include "routing/frame/message.h"
#include "routing/lookup/load_table.h"
#include "routing/rib/rib.h"

namespace posthaste::controlplane {

struct RegistrarOptions {
    routing::ShareLimits registrations{};  // per second
    std::vector<std::uint32_t>
        error_rate;                    // per port, in errors a second: the control thread's share
    std::vector<bool> regexes{};       // per port: whether patterns may be regular expressions
    std::vector<std::string> ports{};  // their names
    std::uint16_t smallest_mtu = 0;    // of all ports
};

struct RegistrarCounters {
    std::array<std::uint64_t, 4> accepted{};  // by RegisterOutcome
    std::uint64_t deregistered = 0;
    std::uint64_t queries = 0;  // answered
    std::uint64_t kept = 0;     // until their regular expressions were tried
    std::array<std::uint64_t, routing::kErrorNames.size()> refused{};  // by ErrorCode
    std::uint64_t unanswered = 0;  // requests that must not be answered
    std::uint64_t errors_sent = 0;
    std::uint64_t errors_suppressed = 0;  // by the rate limit
};

// The result of a punted control frame.
struct ControlOutcome {
    routing::Drop drop = routing::Drop::none;  // none: consumed; otherwise the reason to count
    std::size_t answer_bytes = 0;  // > 0: the frame holds an answer, to be sent on the ingress port
    std::optional<routing::Endpoint> registered =
        std::nullopt;  // accepted: the endpoint of the agent
    std::optional<routing::Endpoint> moved_from =
        std::nullopt;          // accepted: its earlier endpoint on another host
    routing::AgentId agent{};  // the agent that was registered or deregistered
    std::optional<routing::Load> load = std::nullopt;  // accepted: the load the agent reported
    routing::Requester requester{};
};

class Registrar {
  public:
    using MayWait = std::function<bool(std::uint16_t port, const routing::Requester&)>;

    // `directory` answers queries, `patterns` checks patterns. Both must outlive the registrar.
    Registrar(routing::Rib& rib,
              Directory& directory,
              PatternValidator& patterns,
              const RegistrarOptions& options);

    // Serves a punted frame of class `registration`. The frame is contiguous and arrived on port
    // `ingress` with the rules `port`. The lcore has verified its UDP checksum. The caller must
    // take the Rib's changes afterwards. `results`: not null if the request has waited before.
    [[nodiscard]] ControlOutcome receive(std::uint16_t ingress,
                                         const dataplane::PortView& port,
                                         std::span<std::uint8_t> frame,
                                         std::uint64_t now_ms,
                                         const KeyResults* results = nullptr);

    // Serves a request that PatternValidator::keep() has kept, after its patterns were tried or
    // a later request superseded it. The rate limit counted it when it arrived.
    [[nodiscard]] ControlOutcome receive_kept(KeptRequest& kept,
                                              const dataplane::PortView& port,
                                              std::uint64_t now_ms);

    // Builds the error reply for a data frame that the control thread drops, for example because
    // it waited too long. `first` is the first segment of the frame, `frame_bytes` its whole
    // length. Returns the length of the reply, which replaces the frame and leaves by the
    // ingress port; 0: no reply.
    [[nodiscard]] std::size_t answer_dropped(std::uint16_t ingress,
                                             const dataplane::PortView& port,
                                             std::span<std::uint8_t> first,
                                             std::uint32_t frame_bytes,
                                             routing::Drop why,
                                             std::uint64_t now_ms);

    // Counts an error against its receiver's share of the port's rate. False: it must not be sent.
    [[nodiscard]] bool may_send_error(std::uint16_t ingress,
                                      routing::ByteView request,
                                      const routing::FrameView& view,
                                      std::uint64_t now_ms);

    // What a client is told that asks whether it should move here.
    void set_condition(routing::RouterCondition condition) noexcept { condition_ = condition; }

    // A router that shuts down refuses all registrations; a drained one only those of new agents.
    void set_draining(bool draining) noexcept { draining_ = draining; }

    void set_drained(bool drained) noexcept { drained_ = drained; }

    // While the tables may be incomplete, errors and query replies say so.
    void set_unsettled(bool unsettled) noexcept { unsettled_ = unsettled; }

    // While another router may miss the subscribers here, acks say so.
    void set_outage(bool has_outage) noexcept {
        ack_flags_ = has_outage ? routing::answer_flag::outage : 0;
    }

    void set_start_time(std::uint64_t now_ms) noexcept { started_ms_ = now_ms; }

    // The agent's session is about to end, and counts as deregistered.
    void note_gone(const routing::AgentId& agent, std::uint64_t now_ms) {
        admission_->note_deregistered(agent, now_ms);
    }

    // While `why` is not empty, requests that would change the Rib are refused as overloaded,
    // with this text. Refreshes are accepted. The text is not copied.
    void refuse_changes(std::string_view why) noexcept { no_changes_ = why; }

    // The same, for registrations only: an agent that leaves frees memory.
    void refuse_growth(std::string_view why) noexcept { no_growth_ = why; }

    // `is_unsaved` tells whether an agent's registration is not on disk yet. While changes are
    // refused, such an agent is refused too, when it repeats its request. Default: all are saved.
    void ask_store(std::function<bool(const routing::AgentId&)> is_unsaved) {
        is_unsaved_ = std::move(is_unsaved);
    }

    // `may_wait` tells whether one more answer may wait for the store. Default: all may.
    void limit_waiting(MayWait may_wait) { may_wait_ = std::move(may_wait); }

    // Default: a query for a tenant is malformed.
    void ask_tenants(TenantOf tenant_of) { tenant_of_ = std::move(tenant_of); }

    void set_options(const RegistrarOptions& options);

    // Sets the admission check for new agents, which must outlive the registrar. Default: all
    // are admitted.
    void ask(ClusterAdmission& admission) noexcept { admission_ = &admission; }

    [[nodiscard]] const ClusterAdmission& admission() const noexcept { return *admission_; }

    // It must outlive the registrar. Default: proofs are ignored, and the last register wins.
    void authenticate_by(Authenticator& authenticator) noexcept { authenticator_ = &authenticator; }

    [[nodiscard]] const RegistrarCounters& counters() const noexcept { return counters_; }

    [[nodiscard]] RetryRate& retry_rate() noexcept { return come_backs_.rate(); }

    // Identifies the agent's session, its process and this router's process. Never 0.
    [[nodiscard]] std::uint32_t stats_token(const routing::AgentRecord& agent) const noexcept;

    // Since the last call, at most once for each port, tenant and kind of share.
    [[nodiscard]] std::vector<PortShareUsed> take_shares_used() {
        return std::exchange(shares_used_, {});
    }

    // "port NAME" or "tenant NAME": who has used the share.
    [[nodiscard]] std::string user_text(const PortShareUsed& used) const;

  private:
    using Refusal = routing::RibError;
    using Served = std::expected<ControlOutcome, Refusal>;

    [[nodiscard]] Served serve(ControlRequest& request, std::uint64_t now_ms);
    [[nodiscard]] Served register_agent(const ControlRequest& request, std::uint64_t now_ms);
    [[nodiscard]] Served deregister_agent(const ControlRequest& request, std::uint64_t now_ms);
    [[nodiscard]] Served answer_query(const ControlRequest& request, std::uint64_t now_ms);
    [[nodiscard]] Served list_providers(const ControlRequest& request,
                                        const Query& query,
                                        std::uint64_t now_ms);
    // True: the request can be decided now. False: it is kept until the holder of its id has been
    // asked, or its patterns have been tried.
    [[nodiscard]] std::expected<bool, Refusal> judge(const ControlRequest& request,
                                                     routing::Registration& wanted,
                                                     std::uint64_t now_ms);
    [[nodiscard]] bool awaits_store(const ControlRequest& request) const;
    [[nodiscard]] bool within_rate(const ControlRequest& request, std::uint64_t now_ms);
    [[nodiscard]] static std::unexpected<Refusal> too_many_registrations();
    // The Rib's error as the agent gets it.
    [[nodiscard]] Refusal refusal_of(std::uint16_t ingress, routing::RibError error);
    [[nodiscard]] std::optional<Refusal> refusal_of_change(const ControlRequest& request,
                                                           const routing::Registration& wanted);
    void note_share_used(std::uint16_t port, const routing::ShareUsed& share);
    [[nodiscard]] ControlOutcome refuse(std::uint16_t ingress,
                                        std::span<std::uint8_t> frame,
                                        const routing::FrameView& view,
                                        const routing::Requester& requester,
                                        const Refusal& refusal,
                                        std::uint64_t now_ms);
    // The answer flag `unsettled`, or 0.
    [[nodiscard]] std::uint16_t unsettled_flag() const noexcept;
    // See routing::Registration.
    [[nodiscard]] std::uint32_t unknown_until_ms(const routing::AgentId& agent,
                                                 routing::AgentState reported,
                                                 std::uint64_t now_ms) const;

    routing::Rib& rib_;
    Directory& directory_;
    PatternValidator& patterns_;
    NoCluster alone_;
    ClusterAdmission* admission_ = &alone_;
    Authenticator* authenticator_ = nullptr;
    routing::SharedRate requests_;
    routing::ShareLimits request_limits_;
    std::vector<routing::RateLoans> request_loans_;  // by port
    ComeBacks come_backs_{rib_};
    std::vector<routing::FairRate> errors_;
    std::vector<bool> regexes_;       // by port
    std::vector<std::string> ports_;  // their names
    std::vector<PortShareUsed> shares_used_;
    std::string_view no_changes_;
    std::string_view no_growth_;
    std::function<bool(const routing::AgentId&)> is_unsaved_ = [](const auto&) { return false; };
    MayWait may_wait_ = [](std::uint16_t, const routing::Requester&) { return true; };
    TenantOf tenant_of_;
    std::uint16_t smallest_mtu_ = 0;
    bool draining_ = false;
    bool drained_ = false;
    bool unsettled_ = false;
    std::uint16_t ack_flags_ = 0;
    std::uint64_t started_ms_ = 0;
    std::uint64_t token_seed_ = routing::KeyHash::random_key().words[0];
    routing::RouterCondition condition_ = routing::RouterCondition::well;
    const KeptRequest* kept_ = nullptr;  // the kept request being served; null: a new one
    RegistrarCounters counters_;
};

}  // namespace posthaste::controlplane
