// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/agents/stats_module.h"

#include <cstring>
#include <format>
#include <string>
#include <string_view>
#include <utility>

#include "controlplane/agents/sender_endpoint.h"
#include "controlplane/core/module_interface.h"
#include "controlplane/core/punted_frame.h"
#include "routing/capability/capability_name.h"
#include "routing/frame/own_frame.h"
#include "routing/pattern/pattern.h"

namespace posthaste::controlplane {

namespace {

// The unit is one comparison with a former offer.
constexpr std::size_t kStatsWorkPerOffer = 256;
constexpr std::size_t kStatsWorkPerCycle = 256 * kStatsWorkPerOffer;
constexpr std::uint64_t kStatsSweepMs = 1'000;
constexpr std::uint64_t kStatsIdleSweepMs = 10'000;
constexpr std::uint64_t kFormerOfferCountsMs = 120'000;

constexpr std::array<std::string_view, 7> kReportOutcomeNames{"accepted",
                                                              "duplicate",
                                                              "not_offered",
                                                              "stale_token",
                                                              "rate_limited",
                                                              "unauthorised",
                                                              "malformed"};

constexpr MetricSource kOfSeries{"/capability_series", "capability", "capability", "kind"};
constexpr MetricSource kOfStats{"/capability_stats"};

// clang-format off
constexpr Metric kStatsMetrics[] = {
    {"capability_providers", kGauge, kOfSeries, "providers",
     "Available providers of the capability at this router."},
    {"capability_listed", kGauge, kOfSeries, "listed",
     "1 if [capabilities] metrics_names lists the capability."},
    {"capability_requests_queued", kGauge, kOfSeries, "queued",
     "Requests that wait for a handler at this router's providers."},
    {"capability_requests_running", kGauge, kOfSeries, "running",
     "Requests whose handler is running at this router's providers."},
    {"capability_requests_completed", kCounter, kOfSeries, "completed",
     "Requests whose handler has ended, including failed ones."},
    {"capability_requests_failed", kCounter, kOfSeries, "failed",
     "Requests whose handler has failed or timed out."},
    {"capability_requests_expired", kCounter, kOfSeries, "expired",
     "Requests whose timeout passed while they were queued or running."},
    {"capability_requests_rejected", kCounter, kOfSeries, "rejected",
     "Requests that providers rejected without running, after their queue timeout."},
    {"capability_requests_cancelled", kCounter, kOfSeries, "cancelled",
     "Requests that their callers cancelled while they were queued or running."},
    {"capability_request_duration_seconds", MetricType::histogram, kOfSeries, "duration",
     "Time from the start of a handler to its last reply."},
    {"capability_metrics_names", kGauge, kOfStats, "names",
     "Unlisted capabilities that have their own series."},
    {"capability_metrics_names_max", kGauge, kOfStats, "names_max",
     "The value of [capabilities] metrics_names_max."},
    {"capability_reports", kCounter, kOfStats, "reports",
     "Stats reports received from providers.", "outcome"},
};
// clang-format on

constexpr MetricGroup kStatsMetricGroups[] = {{71, kStatsMetrics}};

// The Rib holds globs in their normal form.
OfferKey as_registered(OfferKey offer) {
    if (offer.kind == routing::OfferKind::glob) {
        if (auto read = routing::read_pattern(routing::PatternKind::glob, offer.text)) {
            offer.text = std::move(read->pattern.text);
        }
    }
    return offer;
}

// A class in a regular expression may hold any byte. Patterns cannot contain \xNN, so two patterns
// never get the same label, which would invalidate the scrape.
std::string ascii_label(std::string_view text) {
    std::string label;
    for (const char c : text) {
        const auto byte = static_cast<std::uint8_t>(c);
        if (c >= ' ' && c <= '~') {
            label += c;
        } else {
            label += std::format("\\x{:02x}", byte);
        }
    }
    return label;
}

Json series_row(std::string_view text,
                std::string_view kind,
                const CapabilitySeries& series,
                std::uint64_t providers) {
    return {{"capability", ascii_label(text)},
            {"kind", kind},
            {"providers", providers},
            {"listed", series.is_listed},
            {"queued", series.stats.gauges.queued},
            {"running", series.stats.gauges.running},
            {"completed", series.stats.totals().completed()},
            {"failed", series.stats.totals().failed},
            {"expired", series.stats.totals().expired},
            {"cancelled", series.stats.totals().cancelled},
            {"rejected", series.stats.totals().rejected},
            {"duration", series.stats.duration_histogram()}};
}

bool has_session_tag(const ControlRequest& request,
                     const routing::SessionKey& key,
                     routing::TagHash& hash) {
    const auto message = request.frame.subspan(
        request.view.message, std::size_t{request.view.header_bytes} + request.view.payload_bytes);
    if (key.rules_version < routing::SessionKey::kFirstRules ||
        (key.udp_port != 0 && key.udp_port != request.from.udp_port) ||
        request.view.header_bytes == routing::kHeaderBytesMin) {
        return false;
    }
    std::uint64_t given = 0;
    std::memcpy(&given, &message[routing::kAuthTagAt], sizeof given);
    hash.begin(key.bytes);
    hash.add(message.first(routing::kAuthTagAt));
    hash.add(std::array<std::uint8_t, routing::kAuthTagBytes>{});
    hash.add(message.subspan(routing::kAuthTagAt + routing::kAuthTagBytes));
    return hash.end() == given;
}

}  // namespace

const ModuleInterface StatsModule::kInterface{.metrics = kStatsMetricGroups};

StatsModule::StatsModule(const Parts& parts)
    : parts_(parts),
      rib_(parts.tables.rib()),
      replicas_(names_,
                {std::bind_front(&StatsModule::token_of, this),
                 std::bind_front(&StatsModule::state_of, this)}) {
    parts.io.receive(dataplane::PuntClass::registration,
                     std::bind_front(&StatsModule::serve, this));
}

std::expected<void, std::string> StatsModule::configure(const Config& config,
                                                        std::uint64_t /*now_ms*/) {
    using routing::OfferKind;
    listed_.clear();
    for (const std::string& text : config.capabilities.metrics_names) {
        const auto kind = routing::is_capability_name(text) ? OfferKind::name : OfferKind::glob;
        listed_.insert(as_registered({kind, text}));
    }
    std::vector<routing::TenantSlot> tenants;
    for (const std::uint64_t tenant : sharing_tenants(config)) {
        tenants.push_back(rib_.tenant_slots().slot_of(tenant));
    }
    names_.configure(listed_, config.capabilities.metrics_names_max, tenants);
    has_changed_ = true;
    // An agent may have as many withdrawn offers as current ones.
    replicas_.set_limits({.offers_per_agent = std::size_t{2} * config.agents.capabilities_max,
                          .offers = config.capabilities.providers_max});
    return {};
}

bool StatsModule::poll(Phase /*phase*/, std::uint64_t now_ms) {
    work_ = 0;
    const bool is_idle = !has_changed_ && swept_rib_version_ == rib_.version();
    if (now_ms >= swept_ms_ + (is_idle ? kStatsIdleSweepMs : kStatsSweepMs)) {
        swept_ms_ = now_ms;
        swept_rib_version_ = rib_.version();
        has_changed_ = false;
        sweeps_names_ = sweeps_replicas_ = true;
        begin_overlap_search();
    }
    continue_overlap_search();
    const auto has_providers = [this](const OfferKey& offer) { return available_here(offer) > 0; };
    sweeps_names_ = sweeps_names_ && names_.sweep(has_providers, now_ms);
    sweeps_replicas_ = sweeps_replicas_ && replicas_.sweep(now_ms);
    return false;
}

void StatsModule::begin_overlap_search() {
    if (overlap_search_) {
        return;
    }
    std::vector<OfferKey> unserved;
    for (const OfferKey& offer : listed_) {
        if (available_here(offer) == 0) {
            unserved.push_back(offer);
        }
    }
    if (unserved.empty()) {
        overlapping_providers_.clear();
        return;
    }
    overlap_search_.emplace(unserved);
    next_offer_ = 1;
}

void StatsModule::continue_overlap_search() {
    constexpr std::size_t kWorkPerCall = 2'048;
    const routing::OfferNames& offers = rib_.names();
    for (std::size_t work = 0; overlap_search_ && work < kWorkPerCall; ++work, ++next_offer_) {
        if (next_offer_ > offers.limit()) {
            overlapping_providers_ = overlap_search_->providers();
            overlap_search_.reset();
        } else if (const auto& offer = offers.at(next_offer_);
                   offer.holders != 0 && !offer.is_subscription) {
            const auto* const set = parts_.agents.capabilities().index().providers_of(next_offer_);
            if (set != nullptr && set->local().size() != 0) {
                work += overlap_search_->add({offer.kind, offer.text}, set->local().size());
            }
        }
    }
}

std::size_t StatsModule::exported_providers(const OfferKey& offer) const {
    const std::size_t own = available_here(offer);
    const auto overlapping = overlapping_providers_.find(offer);
    return own != 0 || overlapping == overlapping_providers_.end() ? own : overlapping->second;
}

void StatsModule::report(Json& snapshot) {
    snapshot["capability_stats"] = {{"names", names_.unlisted_count()},
                                    {"names_max", parts_.config.capabilities.metrics_names_max},
                                    {"reports", counts_by_name(kReportOutcomeNames, verdicts_)}};
}

Slice StatsModule::report_series() const {
    return rows_in_slices([this, last = OfferKey{}](std::size_t, Json& rows) mutable {
        const auto next = names_.table().upper_bound(last);
        if (next == names_.table().end()) {
            const CapabilitySeries& other = *names_.other();
            rows.push_back(series_row("(other)", "other", other, other.reporting_providers));
            return false;
        }
        last = next->first;
        rows.push_back(series_row(
            last.text, routing::name_of(last.kind), *next->second, exported_providers(last)));
        return true;
    });
}

// A refused report gets no error and is not counted as a drop, because its sender retransmits it.
bool StatsModule::serve(unsigned worker, const dataplane::Punted& punted, std::uint64_t now_ms) {
    const dataplane::PortView& port = parts_.publisher.state().ports[punted.ingress];
    routing::FrameView view;
    const routing::WireHeader* const header = header_of(punted.frame, port.rules, view);
    if (header == nullptr ||
        header->type != static_cast<std::uint8_t>(routing::Type::stats_report)) {
        return false;
    }
    const auto frame = first_segment(punted.frame);
    const auto from = sender_endpoint(punted.ingress, port, frame, view);
    const Verdict verdict =
        from ? apply({frame, view, *header, *from}, now_ms) : Verdict::malformed;
    ++verdicts_[static_cast<std::size_t>(verdict)];
    // An agent whose session was restored after a restart learns its new token only in this way.
    std::array<std::uint8_t, routing::kTlvHeadBytes + sizeof(std::uint32_t)> payload{};
    routing::TlvWriter tlvs(payload);
    if (verdict == Verdict::stale_token) {
        tlvs.put_u32(static_cast<routing::Tlv>(kTlvStatsToken), token_of(header->source));
    }
    const std::size_t ack_bytes =
        verdict <= Verdict::stale_token
            ? routing::answer_in_place(frame,
                                       view,
                                       routing::Type::ack,
                                       routing::ErrorCode::none,
                                       std::span(payload).first(tlvs.size()),
                                       0)
            : 0;
    parts_.io.note_consumed(punted.ingress);
    parts_.io.send_answer(worker, punted.frame, punted.ingress, ack_bytes);
    return true;
}

// By the rules that workers apply to heartbeats. Null: the sender is not the agent.
const routing::AgentRecord* StatsModule::authenticate(const ControlRequest& request) {
    const routing::AgentRecord* const agent = rib_.find_agent(request.header.source);
    if (agent == nullptr) {
        return nullptr;
    }
    const routing::Registration& held = agent->registration;
    // The record of a static agent may lack the MAC address.
    const bool is_its_host =
        held.origin == routing::Origin::registered
            ? routing::same_host(held.endpoint, request.from)
            : held.endpoint.port == request.from.port && held.endpoint.ip == request.from.ip;
    const routing::SessionKey& key = held.credentials.session;
    const bool needs_tag = key.rules_version != routing::SessionKey::kNone ||
                           parts_.publisher.state().ports[request.from.port].wants_keys;
    return is_its_host && (!needs_tag || has_session_tag(request, key, tag_hash_)) ? agent
                                                                                   : nullptr;
}

StatsModule::Verdict StatsModule::apply(const ControlRequest& request, std::uint64_t now_ms) {
    const routing::AgentRecord* const sender = authenticate(request);
    if (sender == nullptr) {
        return Verdict::unauthorised;
    }
    if (work_ >= kStatsWorkPerCycle) {
        return Verdict::rate_limited;
    }
    auto report = parse_stats_report(request.payload());
    if (!report) {
        return Verdict::malformed;
    }
    const routing::AgentId& agent = sender->registration.agent;
    if (report->token != token_of(agent)) {
        return Verdict::stale_token;
    }
    using Admission = ReplicaStats::Admission;
    if (const Admission admission = replicas_.admit(agent, request.header.message, now_ms);
        admission != Admission::fresh) {
        return admission == Admission::duplicate ? Verdict::duplicate : Verdict::rate_limited;
    }
    const std::uint64_t tenant = sender->registration.credentials.tenant;
    const routing::ExclusiveNames& exclusive = parts_.agents.foreign_offers().enforced();
    has_changed_ = true;
    report_work_end_ = work_ + kStatsWorkPerCycle / 4;
    Verdict verdict = Verdict::accepted;
    for (OfferReport& each : report->offers) {
        work_ += kStatsWorkPerOffer;
        if (each.offer.kind == routing::OfferKind::glob && providers_of(each.offer) == nullptr) {
            work_ += kStatsWorkPerOffer * each.offer.text.size() / 4;
            each.offer = as_registered(std::move(each.offer));
        }
        if (is_own_offer(agent, each.offer, now_ms) &&
            exclusive.against(each.offer.kind, each.offer.text, tenant) == nullptr) {
            replicas_.add(
                agent, rib_.tenant_slots().slot_of(tenant), request.header.message, each, now_ms);
        } else {
            verdict = Verdict::not_offered;
        }
    }
    return verdict;
}

// A draining provider withdraws its offers before its last requests end.
bool StatsModule::is_own_offer(const routing::AgentId& agent,
                               const OfferKey& offer,
                               std::uint64_t now_ms) {
    if (replicas_.find(agent, offer) != nullptr || is_provider(agent, offer)) {
        return true;
    }
    const FormerProviders& log = parts_.agents.capabilities().former_providers();
    const routing::AgentRecord& session = *rib_.find_agent(agent);
    const auto tenant = rib_.tenant_slots().slot_of(session.registration.credentials.tenant);
    const std::uint64_t first = log.first_since(now_ms - std::min(now_ms, kFormerOfferCountsMs));
    for (std::uint64_t number = log.next_number(); number > first && work_ < report_work_end_;
         ++work_) {
        const FormerProviders::Former& former = log.at(--number);
        if (former.agent == agent && former.tenant == tenant && former.kind == offer.kind &&
            former.text == offer.text) {
            return true;
        }
    }
    return false;
}

// An offer that was withdrawn in this cycle is in the provider set, and not yet a former one.
bool StatsModule::is_provider(const routing::AgentId& agent, const OfferKey& offer) const {
    const std::uint32_t number = rib_.names().find(offer.kind, offer.text);
    if (number == 0) {
        return false;
    }
    const routing::OfferList& offers = rib_.find_agent(agent)->offers;
    if (std::ranges::binary_search(offers, number, {}, &routing::HeldOffer::number)) {
        return true;
    }
    const auto* const set = parts_.agents.capabilities().index().providers_of(number);
    const routing::FibEntry* const route = parts_.tables.fib().find(agent);
    return set != nullptr && route != nullptr && set->of_slot(route->agent_slot, &agent) != nullptr;
}

std::uint32_t StatsModule::token_of(const routing::AgentId& agent) const {
    const routing::AgentRecord* const session = rib_.find_agent(agent);
    return session == nullptr ? 0 : parts_.agents.registrar().stats_token(*session);
}

ReplicaStats::OfferState StatsModule::state_of(const routing::AgentId& agent,
                                               const OfferKey& offer) const {
    using State = ReplicaStats::OfferState;
    const routing::AgentRecord& session = *rib_.find_agent(agent);
    if (session.unreachable || session.silent) {
        return State::unreachable;
    }
    if (!is_provider(agent, offer)) {
        return State::withdrawn;
    }
    return session.state() == routing::AgentState::running ? State::available : State::draining;
}

const routing::ProviderSet* StatsModule::providers_of(const OfferKey& offer) const {
    const std::uint32_t number = rib_.names().find(offer.kind, offer.text);
    return number == 0 ? nullptr : parts_.agents.capabilities().index().providers_of(number);
}

std::size_t StatsModule::available_here(const OfferKey& offer) const {
    const routing::ProviderSet* const set = providers_of(offer);
    return set == nullptr ? 0 : set->local().size();
}

}  // namespace posthaste::controlplane
