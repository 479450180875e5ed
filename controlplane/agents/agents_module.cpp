// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/agents/agents_module.h"

#include <algorithm>
#include <cstddef>
#include <numeric>
#include <string_view>
#include <vector>

#include "controlplane/config/tenant_rules.h"
#include "controlplane/core/module_interface.h"
#include "controlplane/core/punted_frame.h"
#include "controlplane/core/table_watch.h"
#include "controlplane/process/log.h"
#include "controlplane/workers/port_views.h"
#include "routing/capability/capability_name.h"
#include "routing/frame/frame.h"

namespace posthaste::controlplane {

namespace {

using dataplane::Punted;
using routing::Drop;
using routing::Shared;

constexpr std::size_t kLeaseChecksPerCycle = 256;
constexpr std::size_t kRevivalChecksPerCycle = 64;

std::string place_text(const routing::Endpoint& endpoint) {
    return endpoint.ip.to_text() + " (" + endpoint.mac.to_text() + ")";
}

// Options of the registrar, with the control thread's share of each port's error rate.
RegistrarOptions registrar_options(const Config& config) {
    RegistrarOptions options;
    options.registrations = share_limits(config, config.agents.registrations_per_second);
    for (const PortConfig& port : config.ports) {
        options.smallest_mtu =
            options.ports.empty() ? port.mtu : std::min(options.smallest_mtu, port.mtu);
        options.ports.push_back(port.name);
        options.error_rate.push_back(error_share(port));
        options.regexes.push_back(port.regex_patterns);
    }
    return options;
}

// What an operator can do about a port or tenant that has used its share.
std::string advice_for(Shared what, const std::string& port) {
    switch (what) {
        case Shared::agents:
            return "see its agents with show agents --port " + port +
                   ", remove them with agent remove --port " + port +
                   ", or raise [agents] agents_max";
        case Shared::names:
            return "raise [capabilities] names_max if its agents need them";
        case Shared::patterns:
            return "raise [capabilities] patterns_max if its agents need them";
        case Shared::pattern_bytes:
            return "raise [capabilities] database_mb if its agents need it";
        case Shared::providers:
            return "raise [capabilities] providers_max if its agents need them";
        case Shared::registrations:
            return "find the sender, or raise [agents] registrations_per_second";
        default:
            return "its agents retry their requests";
    }
}

Json request_values(const RegistrarCounters& counters) {
    return {{"accepted", counts_by_name(routing::kRegisterOutcomeNames, counters.accepted)},
            {"deregistered", counters.deregistered},
            {"refused", counts_by_name(routing::kErrorNames, counters.refused)}};
}

constexpr MetricSource kOfRequests{"/requests"};

// clang-format off
constexpr Metric kRequestMetrics[] = {
    {"registrations", kCounter, kOfRequests, "accepted", "Registrations accepted.", "outcome"},
    {"deregistrations", kCounter, kOfRequests, "deregistered", "Deregistrations accepted."},
    {"refused_requests", kCounter, kOfRequests, "refused",
     "Registrations, deregistrations and queries refused.", "error"},
    {"crashed_providers", kCounter, kOfRequests, "crashed_providers",
     "Agents with offers whose UDP socket closed without a deregistration."},
    {"idle_heartbeat_seconds", kGauge, kOfRequests, "idle_heartbeat_seconds",
     "Heartbeat interval advertised to idle agents."},
};
// clang-format on

constexpr MetricGroup kRequestMetricGroups[] = {{90, kRequestMetrics}};

}  // namespace

std::vector<std::uint64_t> sharing_tenants(const Config& config) {
    std::vector<std::uint64_t> tenants;
    tenants.reserve(config.tenants.size() + 1);
    for (const TenantConfig& tenant : config.tenants) {
        tenants.push_back(routing::tenant_number(tenant.name));
    }
    const auto needs_no_token = [](const PortConfig& port) {
        return port.role == dataplane::Role::edge && port.identity != IdentityMode::token;
    };
    if (!tenants.empty() && std::ranges::any_of(config.ports, needs_no_token)) {
        tenants.push_back(0);
    }
    return tenants;
}

const ModuleInterface AgentsModule::kInterface{.metrics = kRequestMetricGroups};

AgentsModule::AgentsModule(const Parts& parts)
    : parts_(parts),
      rib_(parts.tables.rib()),
      foreign_offers_(rib_, parts.tables.fib(), parts.fib_writer, parts.config),
      capabilities_(rib_,
                    parts.tables.fib(),
                    parts.tables.qsbr(),
                    parts.router_table,
                    parts.access,
                    parts.spare_threads,
                    parts.completeness,
                    parts.config),
      patterns_(parts.builder,
                rib_.names(),
                capabilities_.index(),
                parts.completeness.left_out(),
                parts.config.capabilities),
      registrar_(rib_, capabilities_, patterns_, RegistrarOptions{}) {
    capabilities_.match_by(patterns_);
    capabilities_.discover_by(parts.discovery);
    registrar_.authenticate_by(parts.identity.authenticator());
    registrar_.ask_store(
        [this](const routing::AgentId& agent) { return parts_.store.is_unsaved(agent); });
    registrar_.limit_waiting(std::bind_front(&StoreModule::may_hold, &parts.store));
    parts.neighbours.on_unreachable([this](const ClosedPort& closed, std::uint64_t now_ms) {
        set_unreachable(closed, now_ms);
    });
    parts.identity.on_decided([this](KeyWork::Request& request, std::uint64_t now_ms) {
        const dataplane::PortView& port = parts_.publisher.state().ports[request.port];
        answer_copy(request.port,
                    request.frame,
                    registrar_.receive(request.port, port, request.frame, now_ms, &request.results),
                    now_ms);
    });
    receive_frames();
}

// With a million agents, most of a registration's time is spent waiting for memory.
void AgentsModule::prefetch_senders(std::span<const Punted> requests) const {
    std::array<const routing::AgentId*, routing::FibWriter::kPrefetchMax> senders{};
    std::size_t count = 0;

    for (const Punted& punted : requests) {
        routing::FrameView view;
        const routing::WireHeader* const header =
            header_of(punted.frame, parts_.publisher.state().ports[punted.ingress].rules, view);
        if (header != nullptr) {
            senders[count++] = &header->source;
        }
        if (count == senders.size() || (count > 0 && &punted == &requests.back())) {
            parts_.fib_writer.prefetch(std::span(senders).first(std::exchange(count, 0)));
        }
    }
}

// A crowded router has many agents on each host, and need not learn the host from each of them.
bool AgentsModule::was_host_learnt_lately(const routing::Endpoint& host, std::uint64_t now_ms) {
    constexpr std::size_t kPlaces = 1U << 17;
    constexpr std::uint64_t kPeriodMs = 16'384;
    if (told_heartbeat_ms() == 0) {
        return false;
    }
    hosts_learnt_.resize(kPlaces);
    std::uint64_t hash = host.port;
    for (const std::uint8_t byte : host.mac.bytes) {
        hash = hash << 8 | byte;
    }
    hash = routing::mix(routing::mix(hash) ^ routing::AgentIdHash{}({host.ip.bytes}));
    const auto mark = static_cast<std::uint32_t>((hash >> 32) + now_ms / kPeriodMs);
    return std::exchange(hosts_learnt_[hash % kPlaces], mark) == mark;
}

void AgentsModule::receive_frames() {
    parts_.io.preview_registrations(
        [this](std::span<const Punted> requests) { prefetch_senders(requests); });
    parts_.io.receive(
        dataplane::PuntClass::registration,
        [this](unsigned worker, const dataplane::Punted& punted, std::uint64_t now_ms) {
            serve_registration(worker, punted, now_ms);
            return true;
        });
    parts_.io.receive(
        dataplane::PuntClass::capability,
        [this](unsigned worker, const dataplane::Punted& punted, std::uint64_t now_ms) {
            serve_capability(worker, punted, now_ms);
            return true;
        });
    parts_.io.answer_drops_by(
        [this](rte_mbuf* frame, std::uint16_t ingress, Drop why, std::uint64_t now_ms) {
            const dataplane::PortView& port = parts_.publisher.state().ports[ingress];
            return registrar_.answer_dropped(
                ingress, port, first_segment(frame), frame_length(frame), why, now_ms);
        });
}

std::expected<void, std::string> AgentsModule::configure(const Config& config,
                                                         std::uint64_t now_ms) {
    foreign_offers_.configure(config);
    capabilities_.note_configured(now_ms);
    capabilities_.set_access_rules(access_rules_of(config));
    capabilities_.set_options(config.capabilities);
    patterns_.set_options(config.capabilities);
    patterns_.share_waiting(share_limits(config, 0));
    patterns_.reserve((std::uint64_t{config.capabilities.database_mb} << 20) *
                      config.agents.reserve_percent / 100);
    if (has_started_) {
        rib_.share_among(sharing_tenants(config));
    }
    registrar_.set_options(registrar_options(config));
    return {};
}

// The store has restored its agents by now. They were acknowledged, so no tenant's share refuses
// them.
std::expected<void, std::string> AgentsModule::start(std::uint64_t now_ms) {
    registrar_.set_start_time(now_ms);
    has_started_ = true;
    rib_.share_among(sharing_tenants(parts_.config));
    return {};
}

bool AgentsModule::poll(Phase phase, std::uint64_t now_ms) {
    switch (phase) {
        case Phase::collect:
            capabilities_.begin_cycle();
            rib_.age_vacated_sockets(now_ms);
            break;
        case Phase::admit:
            note_refusal();
            registrar_.set_unsettled(parts_.publisher.state().unsettled);
            registrar_.set_outage(parts_.publisher.state().has_outage);
            registrar_.set_condition(condition_for_newcomers());
            serve_tried_registrations(now_ms);
            break;
        case Phase::timers:
            update_retry_rate(now_ms);
            parts_.publisher.invalidate_if(told_heartbeat_ms() !=
                                           parts_.publisher.state().heartbeat_ms);
            return expire_leases(now_ms) || foreign_offers_.is_reviewing();
        case Phase::routes:
            apply_changes(now_ms);
            break;
        case Phase::answer:
            patterns_.turn(now_ms);
            send_offer_acks(now_ms);
            break;
        case Phase::upkeep:
            watch_names();
            watch_shares(now_ms);
            break;
        default:
            break;
    }
    return false;
}

bool AgentsModule::is_work_pending() const {
    return capabilities_.index().next_due_ms().has_value() || foreign_offers_.is_reviewing() ||
           patterns_.directory().next_due_ms().has_value() || !offer_acks_.empty();
}

void AgentsModule::contribute(dataplane::ForwardingState& state) const {
    state.patterns = patterns_.any();
    state.heartbeat_ms = told_heartbeat_ms();
    state.retries_per_second = retries_per_second_;
}

void AgentsModule::update_retry_rate(std::uint64_t now_ms) {
    const RegistrarCounters& counters = registrar_.counters();
    RetryRate& rate = registrar_.retry_rate();
    rate.update(
        std::accumulate(counters.accepted.begin(), counters.accepted.end(), counters.deregistered),
        now_ms);
    parts_.publisher.invalidate_if(std::exchange(retries_per_second_, rate.per_second()) !=
                                   rate.per_second());
}

std::uint32_t AgentsModule::told_heartbeat_ms() const {
    return rib_.heartbeat_ms() > 1'000 ? rib_.heartbeat_ms() : 0;
}

void AgentsModule::report(Json& snapshot) {
    snapshot["requests"] = request_values(registrar_.counters());
    snapshot["requests"]["idle_heartbeat_seconds"] = rib_.heartbeat_ms() / 1'000;
    snapshot["requests"]["crashed_providers"] = crashed_providers_;
}

void AgentsModule::begin_drain(std::uint64_t /*now_ms*/) {
    draining_ = true;
    registrar_.set_draining(true);
}

// Decides whether registrations of this cycle may change anything. A cycle serves only a few, so
// it does not matter if the store begins to refuse during it.
void AgentsModule::note_refusal() {
    registrar_.refuse_growth(parts_.memory_guard.refusal());
    registrar_.refuse_changes(parts_.store.refusal_of_requests());
}

std::string_view AgentsModule::refusal_of_newcomers() const {
    if (parts_.memory_guard.low()) {
        return "it is short of memory";
    }
    if (!parts_.store.refusal_of_requests().empty()) {
        return "its store cannot be written";
    }
    return rib_.is_full() ? "its table of agents is full" : "";
}

// An agent that has a router does not come to one that may not keep it.
routing::RouterCondition AgentsModule::condition_for_newcomers() const {
    const dataplane::ForwardingState& state = parts_.publisher.state();
    const bool refuses = draining_ || !refusal_of_newcomers().empty();
    return state.condition == routing::RouterCondition::well && (refuses || state.unsettled)
               ? routing::RouterCondition::no_moves
               : state.condition;
}

void AgentsModule::serve_registration(unsigned worker, const Punted& punted, std::uint64_t now_ms) {
    const dataplane::PortView& port = parts_.publisher.state().ports[punted.ingress];
    std::vector<std::uint8_t> request;  // for traces and captures: the answer overwrites the frame
    if (!parts_.publisher.state().recordings.empty()) {
        const auto bytes = first_segment(punted.frame);
        request.assign(bytes.begin(), bytes.end());
    }
    const ControlOutcome outcome =
        registrar_.receive(punted.ingress, port, first_segment(punted.frame), now_ms);
    note_registered(outcome, now_ms);
    if (outcome.drop == Drop::none) {
        parts_.io.note_consumed(punted.ingress);
    } else {
        parts_.io.note_drop({request}, punted.ingress, outcome.drop);
    }
    const auto answer =
        first_segment(punted.frame)
            .first(std::min(outcome.answer_bytes, first_segment(punted.frame).size()));
    const bool held = hold_answer(worker, punted.ingress, answer, outcome, now_ms);
    parts_.io.send_answer(worker, punted.frame, punted.ingress, held ? 0 : outcome.answer_bytes);
}

void AgentsModule::serve_tried_registrations(std::uint64_t now_ms) {
    for (KeptRequest& kept : patterns_.take_tried()) {
        const dataplane::PortView& port = parts_.publisher.state().ports[kept.ingress];
        answer_copy(kept.ingress, kept.frame, registrar_.receive_kept(kept, port, now_ms), now_ms);
    }
}

// For the copy of a request whose frame was consumed on arrival. Its answer is a new frame.
void AgentsModule::answer_copy(std::uint16_t port,
                               std::span<const std::uint8_t> frame,
                               const ControlOutcome& outcome,
                               std::uint64_t now_ms) {
    note_registered(outcome, now_ms);
    const auto answer = frame.first(outcome.answer_bytes);
    if (!answer.empty() && !hold_answer(0, port, answer, outcome, now_ms)) {
        parts_.io.originate(port, answer);
    }
}

bool AgentsModule::hold_answer(unsigned worker,
                               std::uint16_t port,
                               std::span<const std::uint8_t> answer,
                               const ControlOutcome& outcome,
                               std::uint64_t now_ms) {
    if (answer.empty() || !outcome.registered || !offer_acks_.should_hold(outcome.agent, now_ms)) {
        return parts_.store.hold_answer(
            worker, port, answer, outcome.agent, outcome.requester, now_ms);
    }
    offer_acks_.hold({outcome.agent,
                      {.held_at_ms = now_ms,
                       .worker = worker,
                       .port = port,
                       .frame = {answer.begin(), answer.end()},
                       .requester = outcome.requester}});
    return true;
}

void AgentsModule::send_offer_acks(std::uint64_t now_ms) {
    if (offer_acks_.empty()) {
        return;
    }
    for (const auto& [agent, ack] : offer_acks_.take_ready(parts_.io.room_to_originate(), now_ms)) {
        if (!parts_.store.hold_answer(
                ack.worker, ack.port, ack.frame, agent, ack.requester, now_ms)) {
            parts_.io.originate(ack.port, ack.frame);
        }
    }
}

void AgentsModule::note_registered(const ControlOutcome& outcome, std::uint64_t now_ms) {
    if (outcome.agent.is_nil()) {
        return;
    }
    registered_(outcome.agent);
    if (outcome.registered.has_value()) {
        const routing::Endpoint& endpoint = *outcome.registered;
        if (!was_host_learnt_lately(endpoint, now_ms)) {
            parts_.neighbours.neighbours().learn(endpoint.port, endpoint.ip, endpoint.mac, now_ms);
        }
        if (outcome.moved_from.has_value()) {
            log_at(LogLevel::notice,
                   "moved",
                   "agent " + outcome.agent.to_text() + " moved from " +
                       place_text(*outcome.moved_from) + " to " + place_text(endpoint));
        }
    }
    // Apply the changes before the acknowledgement leaves. An agent may send as soon as it is
    // registered, and must receive nothing after it has deregistered.
    parts_.publisher.publish_routes(now_ms);
    note_load(outcome);
}

// Stores the load that an agent reports when it registers.
void AgentsModule::note_load(const ControlOutcome& outcome) {
    const routing::FibEntry* const entry =
        outcome.load.has_value() ? parts_.tables.fib().find(outcome.agent) : nullptr;
    if (entry != nullptr) {
        parts_.tables.fib().loads().set(entry->agent_slot, *outcome.load);
    }
}

// Serves the first frame to an unknown capability name. The result of the patterns goes into the
// index, and the frame returns to the lcore for a second lookup. The same happens if an agent
// offers the name by now. A frame is punted for this only once.
void AgentsModule::serve_capability(unsigned worker, const Punted& punted, std::uint64_t now_ms) {
    routing::FrameView view;
    const routing::WireHeader* const header = parts_.io.message_of(worker, punted, view);
    if (header == nullptr) {
        return;
    }
    std::string_view name = capability_name_in(first_segment(punted.frame), view);
    if (name.empty()) {
        name = parts_.policies.redirect_name(header->destination);
    }
    if (name.empty()) {
        patterns_.note_nameless();
        parts_.io.drop_answered(punted.frame, punted.ingress, Drop::unknown_capability, now_ms);
        return;
    }
    if (!routing::is_capability_name(name) || routing::capability_id(name) != header->destination) {
        parts_.io.drop_answered(punted.frame, punted.ingress, Drop::bad_name, now_ms);
        return;
    }
    const auto version = static_cast<std::uint32_t>(rib_.version());
    const bool is_published =
        routing::Addressing{header->addressing()} == routing::Addressing::capability_all;
    const auto answer = patterns_.answer(header->destination, name, now_ms, version, is_published);
    if (answer != Patterns::Answer::matched && answer != Patterns::Answer::offered) {
        if (is_published) {
            patterns_.note_unsubscribed();
        }
        parts_.io.drop_answered(punted.frame, punted.ingress, Drop::unknown_capability, now_ms);
        return;
    }
    parts_.io.resubmit(held_frame(punted.frame, punted.ingress, now_ms), now_ms);
}

// The Fib has the changed agents by now. That matters, because providers are agents.
void AgentsModule::apply_changes(std::uint64_t now_ms) {
    patterns_.take_changes(capabilities_.take_changes(foreign_offers_.take_changes(), now_ms),
                           now_ms);
    parts_.publisher.invalidate_if(patterns_.any() != parts_.publisher.state().patterns);
    capabilities_.publish(now_ms);
    patterns_.drop(foreign_offers_.take_unserved(capabilities_.index()));
}

void AgentsModule::set_unreachable(const ClosedPort& closed, std::uint64_t now_ms) {
    if (draining_) {
        return;  // agents leave for other routers, and some close their sockets here
    }
    routing::Endpoint endpoint = closed.at;
    endpoint.source =
        parts_.publisher.state().ports[endpoint.port].rules.sources.number_of(closed.sent_from);
    // A browser behind a gate often leaves without notice, which is no crash.
    const auto stopped_providers = [&] {
        return static_cast<std::uint64_t>(
            std::ranges::count_if(rib_.agents_at(endpoint), [](const routing::AgentRecord* agent) {
                return agent->unreachable && !agent->offers.empty() &&
                       !agent->registration.has_gate;
            }));
    };
    const std::uint64_t stopped_before = stopped_providers();
    const std::size_t agents =
        rib_.set_unreachable(endpoint, now_ms, parts_.tables.last_heard(), closed.ip_hop_limit);
    if (agents > 0) {
        crashed_providers_ += stopped_providers() - stopped_before;
        log_at(LogLevel::info,
               "unreachable",
               std::to_string(agents) + " agents at " + endpoint.ip.to_text() + " port " +
                   std::to_string(endpoint.udp_port) +
                   " are disabled until they send again: ICMP port unreachable");
    }
}

// Agents that a worker has turned away cannot renew their leases before they come back.
void AgentsModule::hold_leases_of_herds(std::uint64_t now_ms) {
    if (parts_.workers.size() == 0) {
        return;
    }
    const dataplane::Worker& any = parts_.workers[0];  // all share the herds
    herds_back_at_ms_.resize(parts_.config.ports.size());
    for (std::size_t port = 0; port < herds_back_at_ms_.size(); ++port) {
        const auto at_ms = static_cast<std::uint32_t>(any.herd(port).back_at_ms.read());
        if (std::exchange(herds_back_at_ms_[port], at_ms) != at_ms) {
            registrar_.retry_rate().note_backlog();
            const auto ahead_ms =
                static_cast<std::int32_t>(at_ms - static_cast<std::uint32_t>(now_ms));
            rib_.hold_leases(static_cast<std::uint16_t>(port),
                             now_ms + static_cast<std::uint64_t>(std::max(ahead_ms, 0)));
        }
    }
}

// True: more leases are due.
bool AgentsModule::expire_leases(std::uint64_t now_ms) {
    if (rib_.revive(now_ms, parts_.tables.last_heard(), kRevivalChecksPerCycle) > 0) {
        log_at(LogLevel::info, "unreachable", "unreachable agents are sending again");
    }
    hold_leases_of_herds(now_ms);
    if (rib_.next_deadline_ms().value_or(now_ms + 1) > now_ms) {
        return false;
    }
    const std::size_t gone =
        rib_.expire(now_ms,
                    parts_.tables.last_heard(),
                    kLeaseChecksPerCycle,
                    [&](const routing::AgentId& agent) { registrar_.note_gone(agent, now_ms); });
    if (gone > 0) {
        log_at(LogLevel::info, "lease", std::to_string(gone) + " agents removed: lease expired");
    }
    const std::size_t ended = rib_.expire_routes(now_ms, kLeaseChecksPerCycle);
    if (ended > 0) {
        log_at(LogLevel::info, "route", std::to_string(ended) + " routes removed: expired");
    }
    return rib_.is_behind_with_leases() || ended == kLeaseChecksPerCycle;
}

void AgentsModule::watch_names() {
    const CapabilitiesConfig& config = parts_.config.capabilities;
    watch_table(alarms_[0],
                {.name = "table of capabilities",
                 .used = rib_.names_held(),
                 .capacity = config.names_max,
                 .kind = kNamesKind,
                 .advice = "raise names_max and restart"});
    watch_table(alarms_[1],
                {.name = "table of patterns",
                 .used = rib_.patterns_held(),
                 .capacity = config.patterns_max,
                 .kind = kPatternsKind,
                 .advice = "raise patterns_max and restart"});
    watch_table(alarms_[2],
                {.name = "table of providers",
                 .used = rib_.offers_held(),
                 .capacity = config.providers_max,
                 .kind = kProvidersKind,
                 .advice = "raise providers_max and reload"});
}

void AgentsModule::watch_shares(std::uint64_t now_ms) {
    const auto refused = registrar_.take_shares_used();
    for (const PortShareUsed& used : shares_.observe(refused, now_ms)) {
        const std::string& port = parts_.config.ports[used.port].name;
        log_warning(used.share.to_text(registrar_.user_text(used)) +
                    "; requests over the quota are refused; " + advice_for(used.share.what, port));
    }
}

}  // namespace posthaste::controlplane
