// SPDX-License-Identifier: BSD-3-Clause
#include "routing/rib/rib.h"

#include <algorithm>
#include <ranges>
#include <string_view>
#include <utility>

#include "routing/rib/rib_checks.h"
#include "routing/rib/static_agent.h"

namespace posthaste::routing {

namespace {

// The number of a port in Rib::ports_.
constexpr std::size_t share_of(std::uint16_t port) noexcept {
    return port + std::size_t{1};
}

std::optional<RibError> check_local(std::size_t agents, const RibLimits& limits) {
    if (agents < limits.local_max) {
        return std::nullopt;
    }
    return rib_error(
        ErrorCode::overloaded,
        "the router is full (local_agents_max is " + std::to_string(limits.local_max) + ")");
}

bool is_described_alike(const Registration& held, const Registration& wanted) {
    return held.name == wanted.name && held.origin == wanted.origin && held.multi == wanted.multi &&
           held.credentials.has_owner_of(wanted.credentials);
}

void note_move(AgentRecord& record, const Endpoint& left, std::uint64_t now_ms) {
    ++record.moves;
    record.rate.note_move(now_ms);
    record.left_udp_port = same_host(left, record.registration.endpoint) ? left.udp_port : 0;
}

std::uint32_t granted_lease_ms(const RibLimits& limits, const Registration& registration) {
    const std::uint32_t wanted =
        registration.lease_ms == 0 ? limits.lease_default_ms : registration.lease_ms;
    return std::max(limits.lease_min_ms, std::min(wanted, limits.lease_max_ms));
}

// A client registers again whenever its offers change, which must not undo an operator's drain.
Registration keep_drain(const AgentRecord& record, Registration wanted) noexcept {
    if (record.drained && wanted.state == AgentState::running && wanted.credentials.process != 0 &&
        wanted.credentials.process == record.registration.credentials.process) {
        wanted.state = AgentState::draining;
    }
    return wanted;
}

}  // namespace

Rib::Rib(const RibLimits& limits, const KeyHash::Key& key)
    : names_(key),
      agents_(KeyedIdHash{KeyHash(key)}),
      routes_(KeyedIdHash{KeyHash(key)}),
      endpoints_(key),
      vacated_(key) {
    set_limits(limits);
}

void Rib::set_limits(const RibLimits& limits) noexcept {
    const unsigned routers = limits_.sharing.other_routers;
    limits_ = limits;
    set_other_routers(routers);
}

void Rib::set_other_routers(unsigned count) noexcept {
    Sharing& sharing = limits_.sharing;
    sharing.other_routers = count;
    ports_.set_limits(sharing.here(limits_.routes_max));
    tenants_.set_limits(limits_.routes_max, sharing.reserve_percent);
    names_.table_of(OfferKind::name).set_limits(limits_.names_max, sharing);
    names_.table_of(OfferKind::glob).set_limits(limits_.patterns_max, sharing);
    providers_.set_limits(limits_.providers_max, sharing);
}

std::expected<RegisterOutcome, RibError> Rib::register_agent(Registration registration,
                                                             std::uint64_t now_ms) {
    if (auto wrong = check_registration(registration, limits_)) {
        return std::unexpected(std::move(*wrong));
    }
    const auto held = agents_.find(registration.agent);
    if (held == agents_.end()) {
        return add(std::move(registration), now_ms);
    }
    return renew(held->second, keep_drain(held->second, std::move(registration)), now_ms);
}

Rib::Outcome Rib::add(Registration&& registration, std::uint64_t now_ms) {
    const TableUser user = user_of(registration, tenant_slots_);
    const unsigned routed = routes_.contains(registration.agent) ? 1 : 0;
    auto full = check_room(registration.agent);
    full = full ? full : check_local(agents_.size(), limits_);
    full = full ? full : check_port(registration);
    full = full ? full : check_tenant(*this, Shared::agents, user, 1, routed);
    if (full) {
        return std::unexpected(std::move(*full));
    }
    auto offers = hold_offers(user, registration.offers, 0);
    if (!offers) {
        return std::unexpected(std::move(offers.error()));
    }
    both_ += routed;
    AgentRecord& record = agents_[registration.agent];
    record.registration = std::move(registration);
    record.registration.offers = std::vector<Offer>();  // frees the memory, unlike = {}
    put_offers(record.offers, user, std::move(*offers), user);
    record.registered_at_ms = now_ms;
    record.slot_ms = static_cast<std::uint32_t>(now_ms);  // as the FibWriter will set it
    ports_.add(share_of(record.registration.endpoint.port));
    tenants_.add(user.tenant);
    count_token(record.registration, 1);
    endpoints_.add(record);
    leases_.start(record, granted_lease_ms(limits_, record.registration), now_ms);
    static_cast<void>(judge(record, now_ms));
    look_again(record.registration.agent);
    touch(record.registration.agent, record.registration.origin, record.registration.origin);
    note_update(record, first_update_);
    return RegisterOutcome::added;
}

Rib::Outcome Rib::renew(AgentRecord& record, Registration&& wanted, std::uint64_t now_ms) {
    Registration& held = record.registration;
    if (authority(wanted.origin) < authority(held.origin)) {
        if (wanted.origin == Origin::registered && same_place(held.endpoint, wanted.endpoint)) {
            record.heard_ms = now_ms;
            count_token(held, -1);
            if (take_session(held, wanted)) {
                look_again(held.agent);
            }
            count_token(held, 1);
            return RegisterOutcome::refreshed;
        }
        return std::unexpected(id_in_use_error(
            held.agent, std::string(words_for(held.origin)) + " and cannot be taken over"));
    }
    keep_source(held, wanted);
    const Endpoint left = held.endpoint;
    const bool moved = held.endpoint != wanted.endpoint;
    const bool restated = record.silent || record.state() != wanted.state;
    const TableUser old_user = user_of(held, tenant_slots_);
    const TableUser user = user_of(wanted, tenant_slots_);
    if (auto full = check_new_tenant(*this, record, old_user, user)) {
        return std::unexpected(std::move(*full));
    }
    auto offers = is_list_of(record.offers, wanted.offers)
                      ? record.offers
                      : hold_offers(user, wanted.offers, record.offers.size());
    if (!offers) {
        return std::unexpected(std::move(offers.error()));
    }
    const bool reoffered = *offers != record.offers;
    const bool recast = restated || reoffered || !is_described_alike(held, wanted);
    const bool changed = recast || held.epoch != wanted.epoch ||
                         held.is_extended != wanted.is_extended ||
                         held.reports_outages != wanted.reports_outages;
    const bool rekeyed = held.credentials.session != wanted.credentials.session;
    if (left.port != wanted.endpoint.port) {
        if (auto full = check_port(wanted)) {
            return std::unexpected(std::move(*full));
        }
        ports_.remove(share_of(left.port));
        ports_.add(share_of(wanted.endpoint.port));
    }
    const Origin old_origin = held.origin;
    const std::uint32_t old_lease_ms = held.lease_ms;
    replace_registration(record, std::move(wanted));
    tenants_.remove(old_user.tenant);
    tenants_.add(user.tenant);
    put_offers(record.offers, old_user, std::move(*offers), user);
    leases_.start(record, granted_lease_ms(limits_, record.registration), now_ms);
    if (moved) {
        note_move(record, left, now_ms);
        vacated_.add(left, held.agent);
    }
    const bool judged = judge(record, now_ms);
    if (moved || restated || reoffered || rekeyed || judged) {
        look_again(held.agent);
    }
    if (const bool major = moved || recast || held.lease_ms != old_lease_ms; major || changed) {
        touch(held.agent, old_origin, held.origin, !major);
    }
    if (moved || record.update == ClaimUpdate::restored) {
        note_update(record, ClaimUpdate::begun);
    } else if (changed) {
        note_update(record, ClaimUpdate::changed);
    }
    const auto in_place = changed ? RegisterOutcome::changed : RegisterOutcome::refreshed;
    return moved ? RegisterOutcome::moved : in_place;
}

void Rib::replace_registration(AgentRecord& record, Registration&& wanted) {
    Registration& held = record.registration;
    count_token(wanted, 1);
    count_token(held, -1);
    wanted.moves = held.moves;
    wanted.since = held.since;
    wanted.unknown_until_ms = held.unknown_until_ms;
    endpoints_.remove(record);
    held = std::move(wanted);
    endpoints_.add(record);
    record.silent = false;
    record.drained &= held.state == AgentState::draining;
    if (std::exchange(record.unreachable, false)) {
        unreachable_.erase(held.agent);
    }
    held.offers = std::vector<Offer>();
}

void Rib::count_token(const Registration& agent, int change) {
    tokens_.count(
        agent.credentials, agent.endpoint.port, agent.origin == Origin::registered, change);
}

// If the agent has a route already, it needs no additional room.
std::optional<RibError> Rib::check_room(const AgentId& agent) const {
    if (route_count() < limits_.routes_max || has(agent)) {
        return std::nullopt;
    }
    return rib_error(
        ErrorCode::overloaded,
        "the table is full (" + std::to_string(limits_.routes_max) + " agents, here or elsewhere)");
}

std::optional<RibError> Rib::check_port(const Registration& wanted) const {
    const std::uint16_t port = wanted.endpoint.port;
    if (limits_.agents_per_port_max != 0 && agents_on_port(port) >= limits_.agents_per_port_max) {
        return rib_error(
            ErrorCode::overloaded,
            "the port is full (" + std::to_string(limits_.agents_per_port_max) + " agents)");
    }
    // An agent that moves to another port, or has a route, already has a place.
    const std::size_t all = route_count() - (has(wanted.agent) ? 1 : 0);
    if (wanted.origin != Origin::registered || ports_.may_add(share_of(port), 1, all)) {
        return std::nullopt;
    }
    return share_used_error(
        {.what = Shared::agents, .taken = agents_on_port(port), .places = limits_.routes_max});
}

std::expected<void, RibError> Rib::deregister_agent(const AgentId& agent, const Endpoint* from) {
    const auto held = agents_.find(agent);
    if (held == agents_.end()) {
        return std::unexpected(unknown_agent_error(agent));
    }
    const Registration& registration = held->second.registration;
    if (from != nullptr && registration.origin != Origin::registered) {
        return std::unexpected(id_in_use_error(
            agent, std::string(words_for(registration.origin)) + " and cannot deregister"));
    }
    if (from != nullptr && !same_host(registration.endpoint, *from)) {
        return std::unexpected(id_in_use_error(agent, "is registered elsewhere"));
    }
    withdraw(agent);
    return {};
}

bool Rib::has_left(const AgentId& agent, const Endpoint& from) const {
    const AgentRecord* const record = find_agent(agent);
    return record != nullptr && record->left_udp_port == from.udp_port &&
           record->registration.endpoint.udp_port != from.udp_port &&
           same_host(record->registration.endpoint, from);
}

std::expected<void, RibError> Rib::set_state(const AgentId& agent, AgentState state) {
    const auto held = agents_.find(agent);
    if (held == agents_.end()) {
        return std::unexpected(unknown_agent_error(agent));
    }
    if (!is_valid(state)) {
        return std::unexpected(rib_error(ErrorCode::malformed, "the agent's state is invalid"));
    }
    held->second.drained = state == AgentState::draining;
    if (held->second.registration.state != state) {
        const Origin origin = held->second.registration.origin;
        held->second.registration.state = state;
        held->second.silent = false;
        look_again(agent);
        touch(agent, origin, origin);
        note_update(held->second, ClaimUpdate::changed);
    }
    return {};
}

std::size_t Rib::expire(std::uint64_t now_ms,
                        const LastHeard& last_heard,
                        std::size_t budget,
                        const std::function<void(const AgentId&)>& on_gone) {
    std::size_t gone = 0;
    std::size_t judged = 0;
    std::size_t moves = budget * kWheelMovesPerCheck;
    for (; budget > 0; --budget) {
        AgentRecord* const record = leases_.next_due(now_ms, moves);
        if (record == nullptr) {
            break;
        }
        if (!leases_.renew(*record, now_ms, last_heard(record->registration.agent))) {
            if (record->disconnected && on_gone) {
                on_gone(record->registration.agent);
            }
            withdraw(record->registration.agent);
            ++gone;
            continue;
        }
        if (judged < kJudgedPerCall && judge(*record, now_ms)) {
            look_again(record->registration.agent);
            ++judged;
        }
    }
    behind_with_leases_ = budget == 0 || moves == 0;
    return gone;
}

std::uint32_t Rib::heartbeat_ms() const noexcept {
    constexpr std::size_t kSecondsMax = 15;
    const std::size_t rate = std::max(limits_.heartbeats_per_second, 1U);
    return 1'000 * static_cast<std::uint32_t>(
                       std::clamp<std::size_t>((agents_.size() + rate - 1) / rate, 1, kSecondsMax));
}

// True: the stability class has changed.
bool Rib::judge(AgentRecord& record, std::uint64_t now_ms) const {
    const bool vouched = record.registration.origin != Origin::registered;
    const Stability now =
        record.rate.judge(record.stability, record.registered_at_ms, vouched, now_ms);
    return std::exchange(record.stability, now) != now;
}

void Rib::withdraw(const AgentId& agent) {
    const AgentId id = agent;  // a copy, since `agent` may refer to the record
    const auto held = agents_.find(id);
    AgentRecord& record = held->second;
    put_update(record, ClaimUpdate::none, false);
    leases_.remove(record);
    ports_.remove(share_of(record.registration.endpoint.port));
    count_token(record.registration, -1);
    endpoints_.remove(record);
    vacated_.add(record.registration.endpoint, id);
    unreachable_.erase(id);
    touch(id, record.registration.origin, record.registration.origin);
    const TableUser user = user_of(record.registration, tenant_slots_);
    tenants_.remove(user.tenant);
    put_offers(record.offers, user, {}, user);
    agents_.erase(held);
    both_ -= routes_.contains(id) ? 1 : 0;
    look_again(id);
}

// Records changes of registered agents only. Others are not saved across restarts.
void Rib::touch(const AgentId& agent, Origin before, Origin now, bool minor) {
    if (minor_changes_ != nullptr && (before == Origin::registered || now == Origin::registered)) {
        (minor ? *minor_changes_ : persist_changes_).push_back(agent);
    }
}

bool Rib::holds(const Registration& wanted) const {
    const AgentRecord* const record = find_agent(wanted.agent);
    return holds_in_any_epoch(wanted) && (record->registration.epoch == wanted.epoch ||
                                          record->registration.origin != wanted.origin);
}

bool Rib::holds_in_any_epoch(const Registration& wanted) const {
    const AgentRecord* const record = find_agent(wanted.agent);
    if (record == nullptr) {
        return false;
    }
    const Registration& held = record->registration;
    if (authority(wanted.origin) < authority(held.origin)) {
        return true;  // refreshed or refused
    }
    return held.endpoint == wanted.endpoint && held.origin == wanted.origin &&
           held.state == wanted.state && held.lease_ms == granted_lease_ms(limits_, wanted) &&
           held.multi == wanted.multi && held.name == wanted.name &&
           held.credentials.has_owner_of(wanted.credentials) &&
           is_list_of(record->offers, wanted.offers);
}

void Rib::end_session_key(const AgentId& agent) {
    session_of(agent)->registration.credentials.session.rules_version = SessionKey::kLost;
    look_again(agent);
}

void Rib::look_again(const AgentId& agent) {
    ++version_;
    if (changed_.empty() || changed_.back() != agent) {
        changed_.push_back(agent);
    }
}

void Rib::track_claims() {
    if (std::exchange(tracks_claims_, true)) {
        return;
    }
    for (auto& [agent, record] : agents_) {
        note_update(record, first_update_);
    }
}

void Rib::note_update(AgentRecord& record, ClaimUpdate update) {
    if (tracks_claims_) {
        put_update(record, std::max(record.update, update), false);
        look_again(record.registration.agent);
    }
}

// Sets what the claim lacks, and moves the session to the end of the list that it belongs to.
void Rib::put_update(AgentRecord& record, ClaimUpdate update, bool refused) {
    if (record.update != ClaimUpdate::none) {
        (record.refused ? refused_ : unclaimed_).remove(record);
        --(record.refused ? refused_count_ : unclaimed_count_);
    }
    record.update = update;
    record.refused = refused;
    if (update != ClaimUpdate::none) {
        (refused ? refused_ : unclaimed_).push_back(record);
        ++(refused ? refused_count_ : unclaimed_count_);
    }
}

void Rib::set_claimed(const AgentId& agent, std::uint32_t moves, std::uint64_t since) {
    const auto held = agents_.find(agent);
    if (held == agents_.end()) {
        return;
    }
    put_update(held->second, ClaimUpdate::none, false);
    Registration& registration = held->second.registration;
    const bool moved = std::exchange(registration.moves, moves) != moves;
    if (std::exchange(registration.since, since) != since || moved) {
        touch(agent, registration.origin, registration.origin, true);
    }
}

void Rib::set_refused(const AgentId& agent) {
    if (const auto held = agents_.find(agent); held != agents_.end()) {
        put_update(held->second, held->second.update, true);
    }
}

void Rib::begin_session(const AgentId& agent) {
    if (const auto held = agents_.find(agent); held != agents_.end()) {
        note_update(held->second, ClaimUpdate::begun);
    }
}

AgentRecord* Rib::session_of(const AgentId& agent) {
    const auto held = agents_.find(agent);
    return held == agents_.end() ? nullptr : &held->second;
}

const AgentRecord* Rib::find_agent(const AgentId& agent) const {
    const auto held = agents_.find(agent);
    return held == agents_.end() ? nullptr : &held->second;
}

std::uint32_t Rib::agents_on_port(std::uint16_t port) const {
    return static_cast<std::uint32_t>(ports_.taken_by(share_of(port)));
}

bool Rib::has_few_agents(std::uint16_t port) const {
    return agents_on_port(port) < ports_.part();
}

const SharedTable* Rib::offer_table(Shared table) const {
    switch (table) {
        case Shared::names:
            return &names_.table_of(OfferKind::name);
        case Shared::patterns:
            return &names_.table_of(OfferKind::glob);
        case Shared::providers:
            return &providers_;
        default:
            return nullptr;
    }
}

void Rib::share_among(std::span<const std::uint64_t> tenants) {
    const auto slot_of = [this](std::uint64_t tenant) { return tenant_slots_.slot_of(tenant); };
    const auto slots = std::ranges::to<std::vector>(std::views::transform(tenants, slot_of));
    tenants_.set_members(slots);
    names_.table_of(OfferKind::name).tenants().set_members(slots);
    names_.table_of(OfferKind::glob).tenants().set_members(slots);
    providers_.tenants().set_members(slots);
}

const TenantShares& Rib::tenant_shares(Shared table) const {
    const SharedTable* const offers = offer_table(table);
    return offers != nullptr ? offers->tenants() : tenants_;
}

std::uint64_t Rib::taken_by_port(Shared table, std::uint16_t port) const {
    const SharedTable* const offers = offer_table(table);
    return offers != nullptr ? offers->taken_by_port(port) : agents_on_port(port);
}

std::uint64_t Rib::room_for_port(Shared table, std::uint16_t port) const {
    const SharedTable* const offers = offer_table(table);
    return offers != nullptr ? offers->room_for_port(port)
                             : ports_.room_for(share_of(port), route_count());
}

}  // namespace posthaste::routing
