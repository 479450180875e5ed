// SPDX-License-Identifier: BSD-3-Clause
// Registrar: reads the control frame, changes the Rib and builds the answer.
#include "controlplane/agents/registrar.h"

#include <algorithm>
#include <utility>

#include "controlplane/agents/departure_query.h"
#include "controlplane/agents/sender_endpoint.h"
#include "controlplane/agents/subscriber_list.h"
#include "controlplane/capability_stats/stats_report.h"
#include "controlplane/completeness/completeness.h"
#include "routing/access/access_rules.h"
#include "routing/base/mix.h"
#include "routing/frame/answer_flags.h"
#include "routing/frame/own_frame.h"
#include "routing/frame/register_flags.h"

namespace posthaste::controlplane {

using routing::AgentId;
using routing::ChecksumHint;
using routing::Drop;
using routing::Endpoint;
using routing::ErrorCode;
using routing::FrameKind;
using routing::FrameView;
using routing::Missing;
using routing::RibError;
using routing::Shared;
using routing::ShareUsed;
using routing::Tlv;
using routing::Type;
namespace answer_flag = routing::answer_flag;

namespace {

// The earlier endpoint of the agent, if it is on another host.
std::optional<Endpoint> other_host(const routing::AgentRecord* held, const Endpoint& now) {
    return held == nullptr || routing::same_host(held->registration.endpoint, now)
               ? std::nullopt
               : std::optional(held->registration.endpoint);
}

// Whether the process that has registered with a key sends the request, by whatever way. The caller
// has verified the signature.
bool is_by_holder(const routing::Rib& rib, const ControlRequest& request) {
    const routing::AgentRecord* const held = rib.find_agent(request.header.source);
    return held != nullptr && held->registration.origin == routing::Origin::registered &&
           !held->registration.credentials.owner.is_none() &&
           held->registration.credentials.process == request.header.conversation;
}

// A gate reports its client's close frame. Once it is silent, an agent without offers no longer has
// its whole lease to reconnect; see Rib::set_unreachable().
void note_gate_close(routing::Rib& rib, const ControlRequest& request) {
    const routing::AgentRecord* const held = rib.find_agent(request.header.source);
    if (held != nullptr && held->registration.has_gate && held->offers.empty() &&
        held->registration.origin == routing::Origin::registered &&
        held->registration.endpoint == request.from &&
        held->state() == routing::AgentState::running) {
        rib.set_silent(request.header.source, true);
    }
}

void keep_all_announced(const routing::Rib& rib,
                        const ClusterAdmission& cluster,
                        const AgentId& agent,
                        RegisterRequest& asked) {
    if (!asked.announced.empty()) {
        keep_announced(cluster.claimed_offers(agent), asked);
        if (const routing::AgentRecord* const held = rib.find_agent(agent)) {
            keep_announced(rib.offers_of(held->offers), asked);
        }
    }
}

std::size_t answer_with(const ControlRequest& request,
                        Type type,
                        routing::ByteView tlvs = {},
                        std::uint16_t reasons = 0) {
    return routing::answer_in_place(
        request.frame, request.view, type, ErrorCode::none, tlvs, reasons);
}

std::uint16_t partial_flags(Missing missing) {
    return missing == Missing::nothing ? 0 : answer_flag::unsettled | answer_flag::unreachable;
}

std::vector<std::uint8_t> missing_tlv(Missing missing, std::size_t room) {
    std::vector<std::uint8_t> tlv{std::to_underlying(Tlv::missing), 1, std::to_underlying(missing)};
    return missing == Missing::nothing || room < tlv.size() ? std::vector<std::uint8_t>() : tlv;
}

// A step of the handshake, like a cookie: it is neither logged nor limited by the rate of errors.
std::size_t ask_for_other_socket(const ControlRequest& request) {
    const std::vector<std::uint8_t> reason = routing::error_tlv(
        ErrorCode::conflict, "another agent has this UDP port", answer_room(request.view));
    return routing::answer_in_place(
        request.frame, request.view, Type::error, ErrorCode::conflict, reason);
}

const char* drain_text(bool shuts_down) {
    return shuts_down ? "this router is shutting down" : "this router is drained for maintenance";
}

// A client or gate that looks for a better router sends an extended hello.
void add_condition(std::vector<std::uint8_t>& tlvs,
                   const ControlRequest& request,
                   routing::RouterCondition condition,
                   bool is_draining) {
    if (request.header.type != static_cast<std::uint8_t>(Type::hello) ||
        (request.header.flags & routing::flag::extended) == 0) {
        return;
    }
    const auto add = [&](Tlv type, auto value) {
        const std::array<std::uint8_t, 3> told = {
            static_cast<std::uint8_t>(type), 1, static_cast<std::uint8_t>(value)};
        if (tlvs.size() + told.size() <= answer_room(request.view)) {
            tlvs.insert(tlvs.end(), told.begin(), told.end());
        }
    };
    add(Tlv::router_condition, condition);
    if (is_draining) {
        add(Tlv::agent_state, routing::AgentState::draining);
    }
}

// A worker has checked the source of a message. Other frames may only claim an agent's id.
routing::ShareUser share_user_of(routing::Rib& rib,
                                 routing::ByteView frame,
                                 const FrameView& view) {
    const routing::WireHeader& header = routing::header_of(frame.data(), view);
    const bool is_checked = header.type == static_cast<std::uint8_t>(Type::message);
    const routing::OuterSource from = routing::outer_source(frame.data(), view);
    if (const routing::AgentRecord* const agent = rib.find_agent(header.source)) {
        const routing::Registration& held = agent->registration;
        if (is_checked ||
            (held.endpoint.ip == from.ip && held.endpoint.udp_port == from.udp_port)) {
            return routing::ShareUser::agent(rib.tenant_slots().slot_of(held.credentials.tenant),
                                             header.source);
        }
    }
    return (header.flags & routing::flag::relayed) != 0
               ? routing::ShareUser::agent(0, header.source)
               : routing::ShareUser::stranger(from.ip, from.udp_port);
}

// Empty in a register. In its ack: routing::Registration::unknown_until_ms.
constexpr std::uint8_t kTlvOutages = 55;

bool asks_for(const ControlRequest& request, std::uint8_t tlv) {
    for (routing::TlvReader tlvs(request.payload()); tlvs.next();) {
        if (tlvs.type() == tlv) {
            return (request.header.flags & routing::flag::extended) != 0;
        }
    }
    return false;
}

bool reports_outages(const ControlRequest& request, const routing::AgentRecord* adds_to) {
    return adds_to != nullptr ? adds_to->registration.reports_outages
                              : asks_for(request, kTlvOutages);
}

// Another process with the agent's key must not inherit the offers of the one that holds the id.
bool is_by_other_process(const routing::Rib& rib, const ControlRequest& request) {
    const routing::AgentRecord* const held = rib.find_agent(request.header.source);
    return held != nullptr && held->registration.is_extended &&
           !held->registration.credentials.owner.is_none() &&
           held->registration.credentials.process != request.header.conversation;
}

std::size_t acknowledge_registration(const ControlRequest& request,
                                     const routing::Registration& held,
                                     bool adds,
                                     std::uint32_t stats_token,
                                     std::uint16_t mtu,
                                     std::uint16_t flags) {
    constexpr std::uint16_t kEthernetMtu = 1'500;
    std::array<std::uint8_t, 7 * routing::kTlvHeadBytes + 3 * sizeof(std::uint32_t) + sizeof mtu>
        buffer{};
    routing::TlvWriter tlvs(buffer);
    tlvs.put_u32(Tlv::lease_ms, held.lease_ms);
    if (adds) {
        tlvs.put(Tlv::adds, std::string_view());
    }
    if ((request.header.flags & routing::flag::extended) != 0 &&
        tlvs.size() + routing::kTlvHeadBytes <= answer_room(request.view)) {
        tlvs.put(static_cast<Tlv>(kTlvDeparture), std::string_view());
    }
    if (held.is_extended && held.unknown_until_ms != 0 &&
        tlvs.size() + routing::kTlvHeadBytes + sizeof held.unknown_until_ms <=
            answer_room(request.view)) {
        tlvs.put_u32(static_cast<Tlv>(kTlvOutages), held.unknown_until_ms);
    }
    if (asks_for(request, kTlvStatsToken) &&
        tlvs.size() + routing::kTlvHeadBytes + sizeof stats_token <= answer_room(request.view)) {
        tlvs.put_u32(static_cast<Tlv>(kTlvStatsToken), stats_token);
    }
    if (held.is_extended && mtu > kEthernetMtu &&
        tlvs.size() + routing::kTlvHeadBytes + sizeof mtu <= answer_room(request.view)) {
        // The recipient of a frame may use IPv6.
        const auto limit =
            static_cast<std::uint16_t>(mtu - routing::ip_udp_bytes(routing::Family::ipv6));
        tlvs.put(Tlv::datagram_limit, routing::Be16(limit).bytes);
    }
    if (held.is_extended && held.state == routing::AgentState::draining &&
        tlvs.size() + routing::kTlvHeadBytes <= answer_room(request.view)) {
        tlvs.put(Tlv::drained, std::string_view());
    }
    return answer_with(request, Type::ack, std::span(buffer).first(tlvs.size()), flags);
}

}  // namespace

Registrar::Registrar(routing::Rib& rib,
                     Directory& directory,
                     PatternValidator& patterns,
                     const RegistrarOptions& options)
    : rib_(rib), directory_(directory), patterns_(patterns) {
    set_options(options);
}

void Registrar::set_options(const RegistrarOptions& options) {
    smallest_mtu_ = options.smallest_mtu;
    come_backs_.rate().set_limit(static_cast<std::uint32_t>(options.registrations.places));
    // A reload that keeps the rate grants no new burst.
    if (std::exchange(request_limits_, options.registrations) != options.registrations) {
        requests_ = routing::SharedRate(request_limits_);
        request_loans_.clear();
    }
    for (std::size_t port = 0; port < options.error_rate.size(); ++port) {
        if (port == errors_.size()) {
            errors_.emplace_back(options.error_rate[port], routing::KeyHash::random_key().words[0]);
        }
        errors_[port].set_rate(options.error_rate[port]);
    }
    regexes_ = options.regexes;
    ports_ = options.ports;
}

ControlOutcome Registrar::receive(std::uint16_t ingress,
                                  const dataplane::PortView& port,
                                  std::span<std::uint8_t> frame,
                                  std::uint64_t now_ms,
                                  const KeyResults* results) {
    FrameView view;
    const auto parsed = routing::parse_frame(
        frame, static_cast<std::uint32_t>(frame.size()), port.rules, ChecksumHint::good, view);
    if (parsed.drop != Drop::none || view.kind != FrameKind::control ||
        port.role != dataplane::Role::edge) {
        ++counters_.unanswered;
        return {.drop = parsed.drop != Drop::none ? parsed.drop : Drop::control_refused};
    }
    // parse_frame() has checked that the destination is the router and the source an agent.
    const auto from = sender_endpoint(ingress, port, frame, view);
    if (!from) {
        return refuse(ingress, frame, view, {}, {ErrorCode::malformed, from.error()}, now_ms);
    }
    ControlRequest request{frame, view, routing::header_of(frame.data(), view), *from};
    request.results = results;
    request.requester = requester_of(rib_, request.header.source, *from);
    const Served done = serve(request, now_ms);
    if (authenticator_ != nullptr && (!done || done->answer_bytes > 0)) {
        authenticator_->note_answered(request, done && !done->agent.is_nil());
    }
    return done ? *done : refuse(ingress, frame, view, request.requester, done.error(), now_ms);
}

Registrar::Served Registrar::serve(ControlRequest& request, std::uint64_t now_ms) {
    const auto type = static_cast<Type>(request.header.type);
    if (type == Type::query) {
        return answer_query(request, now_ms);
    }
    if (type == Type::hello && (request.header.flags & routing::flag::through_gate) != 0) {
        note_gate_close(rib_, request);
        return ControlOutcome{};
    }
    if (type == Type::register_agent &&
        (draining_ || (drained_ && !rib_.agents().contains(request.header.source)))) {
        return std::unexpected(Refusal{ErrorCode::draining, drain_text(draining_)});
    }
    // Before the cookie: clients take a cookie as evidence that the socket is still their own.
    if (type == Type::register_agent && (request.header.flags & routing::flag::new_socket) != 0 &&
        rib_.is_socket_of_other(request.from, request.header.source)) {
        ++counters_.refused[static_cast<std::size_t>(ErrorCode::conflict)];
        return ControlOutcome{.answer_bytes = ask_for_other_socket(request)};
    }
    if (type == Type::register_agent && awaits_store(request)) {
        return ControlOutcome{};
    }
    if (authenticator_ != nullptr) {
        if (auto read = request.read_proofs(); !read) {
            return std::unexpected(Refusal{ErrorCode::malformed, std::move(read.error())});
        }
        if (auto cookie = authenticator_->challenge(request, now_ms)) {
            if (cookie->size() > answer_room(request.view)) {
                return std::unexpected(
                    Refusal{ErrorCode::too_large, "pad the payload to 60 bytes"});
            }
            add_condition(*cookie, request, condition_, draining_ || drained_);
            return ControlOutcome{.answer_bytes = answer_with(request, Type::cookie, *cookie)};
        }
        authenticator_->identify(request);
    }
    if (type == Type::stats_report) {
        return std::unexpected(Refusal{ErrorCode::malformed, "not a registration request"});
    }
    if (type == Type::hello) {
        return std::unexpected(Refusal{ErrorCode::malformed, "this router gives no cookies"});
    }
    return type == Type::register_agent ? register_agent(request, now_ms)
                                        : deregister_agent(request, now_ms);
}

ControlOutcome Registrar::receive_kept(KeptRequest& kept,
                                       const dataplane::PortView& port,
                                       std::uint64_t now_ms) {
    kept_ = &kept;
    const KeyResults none;
    const ControlOutcome outcome = receive(kept.ingress, port, kept.frame, now_ms, &none);
    kept_ = nullptr;
    return outcome;
}

// Whether it repeats a register whose ack waits for the disk. Its cookie is spent, so to serve it
// would cost a new cookie and a signature check, and make that ack worthless.
bool Registrar::awaits_store(const ControlRequest& request) const {
    if (!no_changes_.empty() || !is_unsaved_(request.header.source) ||
        !is_by_holder(rib_, request)) {
        return false;
    }
    const routing::Registration& held = rib_.find_agent(request.header.source)->registration;
    return held.endpoint == request.from &&
           held.credentials.session.last_message == request.header.message;
}

bool Registrar::within_rate(const ControlRequest& request, std::uint64_t now_ms) {
    const std::uint16_t ingress = request.from.port;
    while (ingress >= request_loans_.size()) {
        request_loans_.emplace_back().set_limits(request_limits_.places,
                                                 request_limits_.reserve_percent);
    }
    const auto take = [&] { return requests_.take(ingress, static_cast<std::uint32_t>(now_ms)); };
    if (kept_ != nullptr || request_loans_[ingress].take(request.requester, take)) {
        return true;
    }
    note_share_used(ingress, {.what = Shared::registrations});
    return false;
}

std::unexpected<Registrar::Refusal> Registrar::too_many_registrations() {
    return std::unexpected(Refusal{.code = ErrorCode::rate_limited,
                                   .detail = "too many registrations",
                                   .postponed = routing::Postponed::by_rate_limit});
}

Registrar::Refusal Registrar::refusal_of(std::uint16_t ingress, RibError error) {
    if (!error.share_used) {
        return error;
    }
    note_share_used(ingress, *error.share_used);
    return {error.code, error.share_used->to_text(user_text({ingress, *error.share_used}))};
}

// Refreshes need neither the store nor memory.
std::optional<Registrar::Refusal> Registrar::refusal_of_change(
    const ControlRequest& request, const routing::Registration& wanted) {
    const std::uint16_t ingress = request.from.port;
    const std::string_view why = no_changes_.empty() ? no_growth_ : no_changes_;
    const bool may_wait = may_wait_(ingress, request.requester);
    if ((why.empty() && may_wait) || (rib_.holds(wanted) && !is_unsaved_(wanted.agent))) {
        return std::nullopt;
    }
    Refusal refusal =
        why.empty()
            ? refusal_of(ingress, {ErrorCode::overloaded, {}, ShareUsed{.what = Shared::answers}})
            : Refusal{ErrorCode::overloaded, std::string(why)};
    refusal.postponed = may_wait ? routing::Postponed::no : routing::Postponed::by_backlog;
    return refusal;
}

std::string Registrar::user_text(const PortShareUsed& used) const {
    if (!used.share.tenant || authenticator_ == nullptr) {
        return used.port < ports_.size() ? "port " + ports_[used.port] : "the port";
    }
    const Tenants::Tenant* const tenant = authenticator_->tenants().of_number(*used.share.tenant);
    return tenant == nullptr ? std::string(routing::kNoTenantWord)
                             : "tenant " + tenant->config.name;
}

void Registrar::note_share_used(std::uint16_t port, const ShareUsed& share) {
    const bool is_noted = std::ranges::any_of(shares_used_, [&](const PortShareUsed& noted) {
        return noted.port == port && noted.share.what == share.what &&
               noted.share.tenant == share.tenant;
    });
    if (!is_noted) {
        shares_used_.push_back({port, share});
    }
}

std::expected<bool, Registrar::Refusal> Registrar::judge(const ControlRequest& request,
                                                         routing::Registration& wanted,
                                                         std::uint64_t now_ms) {
    if (authenticator_ != nullptr) {
        if (auto admitted = authenticator_->admit(request, wanted, now_ms);
            !admitted.value_or(false)) {
            return admitted;
        }
    }
    const Endpoint& from = request.from;
    const bool regexes = from.port < regexes_.size() && regexes_[from.port];
    auto judgement = patterns_.judge(wanted.offers, regexes);
    if (!judgement) {
        return std::unexpected(judgement.error());
    }
    const std::uint64_t tenant = wanted.credentials.tenant;
    if (judgement->needs_reserve && rib_.tenant_shares(Shared::patterns)
                                        .has_used_its_part(rib_.tenant_slots().slot_of(tenant))) {
        const ShareUsed share{.what = Shared::pattern_bytes, .tenant = tenant};
        return std::unexpected(refusal_of(from.port, {ErrorCode::overloaded, {}, share}));
    }
    if (judgement->untried.empty()) {
        return true;
    }
    if (!patterns_.keep({.ingress = from.port,
                         .agent = wanted.agent,
                         .from = from,
                         .frame = {request.frame.begin(), request.frame.end()},
                         .untried = std::move(judgement->untried),
                         .number = kept_ == nullptr ? 0 : kept_->number,
                         .requester = request.requester})) {
        note_share_used(from.port, {.what = Shared::trials});
        return std::unexpected(Refusal{
            ErrorCode::overloaded, "too many registrations wait for their patterns to be tried"});
    }
    ++counters_.kept;
    return false;
}

Registrar::Served Registrar::register_agent(const ControlRequest& request, std::uint64_t now_ms) {
    const std::uint16_t ingress = request.from.port;
    auto asked = parse_register(request.payload());
    if (!asked) {
        return std::unexpected(Refusal{ErrorCode::malformed, asked.error()});
    }
    if (!within_rate(request, now_ms)) {
        return too_many_registrations();
    }
    if (kept_ != nullptr && kept_->superseded) {
        return std::unexpected(
            Refusal{ErrorCode::superseded, "a later request of the agent was served first"});
    }
    const AgentId agent = request.header.source;
    if (asked->adds &&
        (is_by_other_process(rib_, request) || !add_to_held(rib_, agent, request.from, *asked))) {
        return std::unexpected(Refusal{.code = ErrorCode::unauthorised,
                                       .detail = "register here first, then add",
                                       .cause = routing::RefusalCause::not_registered});
    }
    keep_all_announced(rib_, *admission_, agent, *asked);
    routing::Registration wanted{
        .agent = agent,
        .endpoint = request.from,
        .origin = routing::Origin::registered,
        .state = asked->state,
        .multi = asked->multi,
        .ip_hop_limit = routing::outer_source(request.frame.data(), request.view).hop_limit,
        .is_extended = (request.header.flags & routing::flag::extended) != 0,
        .has_gate = (request.header.flags & routing::flag::through_gate) != 0,
        .reports_outages = reports_outages(request, asked->adds ? rib_.find_agent(agent) : nullptr),
        .epoch = asked->epoch,
        .lease_ms = asked->lease_ms,
        .unknown_until_ms = unknown_until_ms(agent, asked->state, now_ms),
        .name = std::move(asked->name),
        .offers = std::move(asked->offers),
        .credentials = {.process = request.header.conversation}};
    if (const auto decided = judge(request, wanted, now_ms); !decided.value_or(false)) {
        return decided.transform([](bool) { return ControlOutcome{}; });
    }
    if (auto why = refusal_of_change(request, wanted)) {
        return std::unexpected(std::move(*why));
    }
    if (auto allowed = admission_->may_attach(wanted, now_ms); !allowed) {
        return std::unexpected(std::move(allowed.error()));
    }
    const std::optional<Endpoint> moved_from = other_host(rib_.find_agent(agent), request.from);
    const auto outcome = rib_.register_agent(std::move(wanted), now_ms);
    if (!outcome) {
        return std::unexpected(refusal_of(ingress, outcome.error()));
    }
    patterns_.supersede(agent, nullptr, kept_ == nullptr ? PatternValidator::kAll : kept_->number);
    admission_->note_registered(agent, now_ms);
    ++counters_.accepted[static_cast<std::size_t>(*outcome)];
    const routing::AgentRecord& held = *rib_.find_agent(agent);
    return ControlOutcome{
        .drop = Drop::none,
        .answer_bytes = acknowledge_registration(
            request, held.registration, asked->adds, stats_token(held), smallest_mtu_, ack_flags_),
        .registered = request.from,
        .moved_from = moved_from,
        .agent = agent,
        .load = asked->load,
        .requester = request.requester};
}

Registrar::Served Registrar::deregister_agent(const ControlRequest& request, std::uint64_t now_ms) {
    if (!within_rate(request, now_ms)) {
        return too_many_registrations();
    }
    if (!no_changes_.empty()) {
        return std::unexpected(Refusal{ErrorCode::overloaded, std::string(no_changes_)});
    }
    const AgentId agent = request.header.source;
    // A late request: the agent has moved to another process since, or a slower worker delivered
    // it.
    if (rib_.has_left(agent, request.from)) {
        return ControlOutcome{.answer_bytes = answer_with(request, Type::ack, {}, ack_flags_)};
    }
    if (authenticator_ != nullptr) {
        if (auto allowed = authenticator_->may_deregister(request, now_ms);
            !allowed.value_or(false)) {
            return allowed.transform([](bool) { return ControlOutcome{}; });
        }
    }
    const auto gone =
        rib_.deregister_agent(agent, is_by_holder(rib_, request) ? nullptr : &request.from);
    // The registration may still wait for its patterns. It is then cancelled.
    const bool yet_to_come = !gone && gone.error().code == ErrorCode::unknown_agent;
    const bool ended =
        (gone || yet_to_come) &&
        patterns_.supersede(agent, gone ? nullptr : &request.from, PatternValidator::kAll);
    if (!gone && !ended) {
        return std::unexpected(gone.error());
    }
    if (gone) {
        admission_->note_deregistered(agent, now_ms);
    }
    ++counters_.deregistered;
    return ControlOutcome{.drop = Drop::none,
                          .answer_bytes = answer_with(request, Type::ack, {}, ack_flags_),
                          .agent = agent,
                          .requester = request.requester};
}

// Only registered agents may ask, and only from their own endpoint.
Registrar::Served Registrar::answer_query(const ControlRequest& request, std::uint64_t now_ms) {
    const std::uint16_t ingress = request.from.port;
    const routing::AgentRecord* const asker = rib_.find_agent(request.header.source);
    if (asker == nullptr || asker->registration.endpoint.port != ingress ||
        asker->registration.endpoint.ip != request.from.ip) {
        return std::unexpected(Refusal{ErrorCode::unauthorised, "register here first"});
    }
    if (!within_rate(request, now_ms)) {
        return std::unexpected(Refusal{ErrorCode::rate_limited, "too many requests"});
    }
    if (auto told =
            answer_tenant_query(request.payload(), asker->registration, tenant_of_, now_ms)) {
        return told->transform([&](const std::vector<std::uint8_t>& reply) {
            return ControlOutcome{.answer_bytes = answer_with(request, Type::query_reply, reply)};
        });
    }
    if (const auto told = answer_departure_query(request.payload(), rib_, *admission_, now_ms)) {
        return ControlOutcome{.answer_bytes = answer_with(request, Type::query_reply, *told)};
    }
    auto query = parse_query(request.payload());
    if (!query) {
        return std::unexpected(Refusal{ErrorCode::malformed, query.error()});
    }
    query->asker = request.header.source;
    query->tenant = asker->registration.credentials.tenant;
    query->may_offer = !query->subscribers_after || authenticator_ == nullptr ||
                       authenticator_->tenants().may_offer(query->tenant, {.text = query->name});
    query->asker_here_ms = now_ms - std::min(now_ms, asker->registered_at_ms);
    return list_providers(request, *query, now_ms);
}

Registrar::Served Registrar::list_providers(const ControlRequest& request,
                                            const Query& query,
                                            std::uint64_t now_ms) {
    const routing::ProviderSet* const set = providers_for(query, directory_, now_ms);
    Missing missing = directory_.missing(query, set, now_ms);
    const bool is_unsettled = unsettled_ || missing != Missing::nothing;
    // A search is not affected by a router that has none of the providers.
    const bool complete = is_unsettled && missing != Missing::table_full && set != nullptr &&
                          directory_.is_complete(query, *set, now_ms);
    missing = complete ? Missing::nothing : missing;
    if (missing != Missing::nothing && !query.accepts_partial && !query.is_search()) {
        return std::unexpected(Refusal{.code = ErrorCode::overloaded,
                                       .detail = std::string(text_of(missing)),
                                       .missing = missing});
    }
    std::vector<std::uint8_t> room(answer_room(request.view));
    const auto status_of = [this](const routing::Provider& provider) {
        return subscriber_status(provider, rib_, *admission_);
    };
    std::optional<std::size_t> bytes = 0;
    if (query.wants_formers) {
        bytes = SearchPage{query, set, directory_, *admission_, now_ms}.write(room);
    } else if (set != nullptr) {
        const bool has_pages = set->providers().size() * kQueryRoom > room.size();
        bytes = query.subscribers_after || query.providers_after ||
                        (has_pages && (query.flags & query_flag::by_id) != 0)
                    ? write_subscribers(query, *set, directory_, status_of, room, now_ms)
                    : write_reply(query, *set, directory_, room, now_ms);
    }
    if (set == nullptr && bytes == std::size_t{0} && !query.subscribers_after &&
        (query.flags & query_flag::unavailable_only) == 0) {
        return std::unexpected(Refusal{.code = ErrorCode::unknown_capability,
                                       .detail = "nobody has " + query.name,
                                       .missing = missing});
    }
    ++counters_.queries;
    if (!bytes) {
        return std::unexpected(Refusal{
            ErrorCode::too_large,
            query.wants_formers ? "pad this query to 73 bytes" : "pad a query to 64 bytes"});
    }
    const std::uint16_t flags = (is_unsettled ? answer_flag::unsettled : 0) |
                                (complete ? kCompleteListFlag : 0) | partial_flags(missing);
    // The performative byte of a reply has the cause.
    return ControlOutcome{.answer_bytes =
                              routing::answer_in_place(request.frame,
                                                       request.view,
                                                       Type::query_reply,
                                                       ErrorCode{std::to_underlying(missing)},
                                                       std::span(room).first(*bytes),
                                                       flags)};
}

ControlOutcome Registrar::refuse(std::uint16_t ingress,
                                 std::span<std::uint8_t> frame,
                                 const FrameView& view,
                                 const routing::Requester& requester,
                                 const Refusal& refusal,
                                 std::uint64_t now_ms) {
    ++counters_.refused[static_cast<std::size_t>(refusal.code)];
    if (authenticator_ != nullptr) {
        const routing::OuterSource from = routing::outer_source(frame.data(), view);
        authenticator_->note_refused(routing::header_of(frame.data(), view),
                                     {.ip = from.ip, .udp_port = from.udp_port, .port = ingress},
                                     refusal,
                                     now_ms);
    }
    ControlOutcome outcome{.drop = Drop::control_refused};
    const routing::WireHeader header = routing::header_of(frame.data(), view);
    const bool is_query = header.type == static_cast<std::uint8_t>(Type::query);
    // Only a client with this flag reads the time.
    const bool can_wait = !is_query && (header.flags & routing::flag::extended) != 0;
    const auto wait_ms = is_query
                             ? std::nullopt
                             : come_backs_.wait_after(refusal, ingress, requester.tenant, now_ms);
    if (!(can_wait && wait_ms && refusal.postponed != routing::Postponed::no) &&
        !may_send_error(ingress, frame, view, now_ms)) {
        return outcome;
    }
    const bool is_interrupted = header.type == static_cast<std::uint8_t>(Type::register_agent) &&
                                refusal.cause == routing::RefusalCause::not_registered;
    const std::uint16_t reasons =
        (is_query || routing::is_about_destination(refusal.code) ? unsettled_flag() : 0) |
        (is_interrupted && can_wait ? answer_flag::unsettled : 0) |
        (refusal.is_taken ? answer_flag::taken : 0) | partial_flags(refusal.missing) |
        (refusal.holder_is_down ? answer_flag::unreachable : 0);
    std::vector<std::uint8_t> tlvs = missing_tlv(refusal.missing, answer_room(view));
    tlvs.insert_range(tlvs.begin(),
                      error_with_time(refusal.code,
                                      refusal.detail,
                                      Tlv::retry_ms,
                                      can_wait ? wait_ms : std::nullopt,
                                      answer_room(view) - tlvs.size()));
    outcome.answer_bytes =
        routing::answer_in_place(frame, view, Type::error, refusal.code, tlvs, reasons);
    return outcome;
}

std::size_t Registrar::answer_dropped(std::uint16_t ingress,
                                      const dataplane::PortView& port,
                                      std::span<std::uint8_t> first,
                                      std::uint32_t frame_bytes,
                                      Drop why,
                                      std::uint64_t now_ms) {
    const ErrorCode code = routing::error_of(why);
    FrameView view;
    const auto parsed =
        routing::parse_frame(first, frame_bytes, port.rules, ChecksumHint::good, view);
    if (code == ErrorCode::none || parsed.drop != Drop::none || view.message == 0 ||
        !routing::wants_error(routing::header_of(first.data(), view)) ||
        !may_send_error(ingress, first, view, now_ms)) {
        return 0;
    }
    // A message to an agent that all routers have denied is dropped by its worker, not here.
    const bool unreachable = why == Drop::unknown_agent || why == Drop::neighbour_unresolved;
    const Query query{.name = std::string(routing::capability_name_in(first, view))};
    const bool is_extended =
        (routing::header_of(first.data(), view).flags & routing::flag::extended) != 0;
    const Missing missing = is_extended && why == Drop::unknown_capability
                                ? directory_.missing(query, nullptr, now_ms)
                                : Missing::nothing;
    const std::uint16_t reasons = (unreachable ? answer_flag::unreachable : 0) |
                                  (missing != Missing::nothing ? answer_flag::unsettled : 0) |
                                  (routing::is_about_destination(code) ? unsettled_flag() : 0);
    return routing::answer_in_place(
        first, view, Type::error, code, missing_tlv(missing, answer_room(view)), reasons);
}

std::uint32_t Registrar::unknown_until_ms(const AgentId& agent,
                                          routing::AgentState reported,
                                          std::uint64_t now_ms) const {
    if (rib_.find_agent(agent) != nullptr || admission_->runs_elsewhere(agent, reported)) {
        return 0;
    }
    // The top bit stays set, so a long uptime neither looks short nor stops changing.
    constexpr std::uint32_t kTopBit = 1U << 31U;
    const std::uint64_t uptime_ms = now_ms - std::min(now_ms, started_ms_);
    return static_cast<std::uint32_t>(uptime_ms) | (uptime_ms >= kTopBit ? kTopBit : 0);
}

std::uint32_t Registrar::stats_token(const routing::AgentRecord& agent) const noexcept {
    const std::uint64_t session = routing::mix(token_seed_ + agent.registered_at_ms);
    const std::uint64_t hash = routing::mix(session ^ agent.registration.credentials.process);
    return static_cast<std::uint32_t>(hash) | 1U;
}

std::uint16_t Registrar::unsettled_flag() const noexcept {
    return unsettled_ ? answer_flag::unsettled : 0;
}

bool Registrar::may_send_error(std::uint16_t ingress,
                               routing::ByteView request,
                               const FrameView& view,
                               std::uint64_t now_ms) {
    const routing::ShareUser user = share_user_of(rib_, request, view);
    if (ingress >= errors_.size() ||
        !errors_[ingress].take(user, static_cast<std::uint32_t>(now_ms))) {
        ++counters_.errors_suppressed;
        return false;
    }
    ++counters_.errors_sent;
    return true;
}

}  // namespace posthaste::controlplane
