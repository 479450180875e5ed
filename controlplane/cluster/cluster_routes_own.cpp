// SPDX-License-Identifier: BSD-3-Clause
// ClusterRoutes: sessions of local agents become claims, for other routers to see.
#include <algorithm>
#include <utility>

#include "controlplane/cluster/cluster_routes.h"
#include "gossip/claims/set_text.h"

namespace posthaste::controlplane {

namespace claims = gossip::claims;

using claims::Refusal;
using routing::AgentId;
using routing::AgentRecord;
using routing::ClaimUpdate;
using routing::ErrorCode;
using routing::Origin;
using routing::RibError;

namespace {

constexpr std::size_t kSessionsPerTurn = 512;
constexpr std::size_t kRefusedPerTurn = 256;

RibError error_of(Refusal refusal) {
    switch (refusal) {
        case Refusal::frozen:
            return {ErrorCode::rate_limited, "claimed by two routers too often"};
        case Refusal::store_full:
            return {ErrorCode::overloaded, "the table of claims is full"};
        case Refusal::sets_full:
            return {ErrorCode::overloaded, "the table of claims' capabilities is full"};
        default:
            return {ErrorCode::malformed,
                    "other routers cannot be told of it: " + std::string(name_of(refusal))};
    }
}

claims::Attachment attachment_of(const AgentRecord& session, const routing::Rib& rib) {
    const routing::Registration& registration = session.registration;
    return {.state = session.state(),
            .sticky = registration.origin != Origin::registered,
            .multi = registration.multi,
            .new_session = session.update != ClaimUpdate::changed,
            .restored = session.update == ClaimUpdate::restored,
            .few_at_port = rib.has_few_agents(registration.endpoint.port),
            .epoch = registration.epoch,
            .moves = registration.moves,
            .since = registration.since,
            .offers = rib.offers_of(session.offers),
            .owner = registration.credentials.owner,
            .tenant = registration.credentials.tenant,
            .extended = registration.is_extended,
            .reports_outages = registration.reports_outages};
}

// Includes the claims of dead routers, whose agents may be about to move.
std::optional<claims::Winner> newest_claim(const claims::ClaimStore& store, const AgentId& agent) {
    std::vector<claims::Winner> found;
    store.find_claims(agent, found);
    const auto newest = std::ranges::max_element(
        found, {}, [](const claims::Winner& claim) { return claim.body.since; });
    return newest == found.end() ? std::nullopt : std::optional(*newest);
}

std::optional<SubscriberStatus> claimed_status(const claims::ClaimStore& store,
                                               const AgentId& agent,
                                               std::optional<claims::RouterId> router) {
    std::vector<claims::Winner> found;
    store.find_claims(agent, found);
    if (found.empty()) {
        return std::nullopt;
    }
    // After a move, the index may still name the previous router.
    const claims::Winner claim = std::ranges::max(found, {}, [&](const claims::Winner& each) {
        return std::pair(each.router == router, each.body.since);
    });
    return SubscriberStatus{
        claim.body.state, claim.silent, claim.body.extended, claim.body.reports_outages};
}

// Whether another router has the agent's newest session, and gives it work.
bool is_in_service(const claims::ClaimStore& store,
                   const AgentId& agent,
                   routing::AgentState reported,
                   std::uint64_t since) {
    const auto newest = newest_claim(store, agent);
    if (!newest || newest->router == store.self() || newest->body.since < since) {
        return false;
    }
    const routing::AgentState state = newest->body.state;
    const bool is_drained =
        state == routing::AgentState::draining && !newest->silent && reported != state;
    return state != routing::AgentState::stopped && !is_drained;
}

std::vector<routing::Offer> newest_offers(const claims::ClaimStore& store, const AgentId& agent) {
    std::vector<routing::Offer> offers;
    const auto newest = newest_claim(store, agent);
    if (newest && newest->set != claims::CapabilitySets::kNone) {
        claims::read_offers(store.sets().text(newest->set), offers);
        routing::mark_subscriptions(offers, newest->body.subscribes);
    }
    return offers;
}

}  // namespace

// Sessions of the ini file and the store, some in each turn. Later ones are claimed when the
// FibWriter looks at them.
void ClusterRoutes::claim_sessions() {
    for (claims_left_ = kSessionsPerTurn;
         claims_left_ > 0 && parts_.rib.first_unclaimed() != nullptr;
         --claims_left_) {
        claim(*parts_.rib.first_unclaimed());
    }
    if (!ended_ && parts_.rib.first_unclaimed() == nullptr) {
        ended_ = true;
        parts_.plane.own().end_of_rib(now_ms_ + claims_ahead_ms_);
    }
}

// Tries each once, so that an agent that is always refused does not block the others.
void ClusterRoutes::retry_refused() {
    if (!std::exchange(refused_go_on_, false)) {
        return;
    }
    const std::size_t before = parts_.rib.refused_count();
    for (std::size_t left = std::min(before, kRefusedPerTurn); left > 0; --left) {
        claim(*parts_.rib.first_refused());
    }
    refused_go_on_ = parts_.rib.refused_count() < before;
}

void ClusterRoutes::claim(const AgentRecord& session) {
    const routing::Registration& registration = session.registration;
    const AgentId agent = registration.agent;
    const claims::Attachment attachment = attachment_of(session, parts_.rib);
    if (session.silent) {  // so that the claim has it
        parts_.plane.own().set_load(agent, routing::kSilentLoad);
    }
    if (!parts_.plane.own().attach(agent, attachment, now_ms_ + claims_ahead_ms_)) {
        parts_.rib.set_refused(agent);
        return;
    }
    if (!session.offers.empty()) {
        loads_.schedule(agent);
    }
    // It has closed its old socket. While its new router is masked, it would count as stopped.
    if (session.unreachable && parts_.plane.own().is_over(agent)) {
        to_close_.push_front(agent);
    }
    if (attachment.restored) {
        parts_.rib.set_claimed(agent, registration.moves, registration.since);  // as in the store
    } else {
        const claims::ClaimBody claim = parts_.plane.store().own(agent)->body;
        parts_.rib.set_claimed(agent, claim.mobility, claim.since);
    }
}

// The claim of this router ends with the session. `found_` has all claims of the agent. After many
// changes at once the next turns claim the rest.
void ClusterRoutes::update_claim(const AgentId& agent, const AgentRecord* session) {
    const auto own =
        std::ranges::find(found_, parts_.plane.store().self(), &claims::Winner::router);
    if (session == nullptr && own != found_.end()) {
        departures_.withdraw(agent, own->body, now_ms_ + claims_ahead_ms_);
        found_.erase(own);
    } else if (session != nullptr && session->update != ClaimUpdate::none &&
               (claims_left_ > 0 || agent == registered_)) {
        claims_left_ -= claims_left_ > 0 ? 1 : 0;
        claim(*session);
        parts_.plane.store().find_claims(agent, found_);
    } else if (session != nullptr && session->update == ClaimUpdate::none && own != found_.end() &&
               own->body.mobility > std::max(session->registration.moves, 1U)) {
        // Claimed again: see OwnClaims::note_changes().
        parts_.rib.set_claimed(agent, own->body.mobility, own->body.since);
    }
}

void ClusterRoutes::registered(const AgentId& agent) {
    registered_ = agent;
    const AgentRecord* const record = parts_.rib.find_agent(agent);
    if (started_ && record != nullptr && record->registration.origin == Origin::registered &&
        parts_.plane.own().begins_anew(agent, now_ms_ + claims_ahead_ms_)) {
        parts_.rib.begin_session(agent);
    }
}

std::expected<void, RibError> ClusterRoutes::may_attach(const routing::Registration& wanted,
                                                        std::uint64_t now_ms) {
    const AgentId& agent = wanted.agent;
    const AgentRecord* const record = parts_.rib.find_agent(agent);
    if (!started_ || (record != nullptr && record->registration.origin != Origin::registered)) {
        return {};
    }
    const claims::Attachment attachment{
        .multi = wanted.multi,
        .new_session = record == nullptr || record->registration.endpoint != wanted.endpoint ||
                       parts_.plane.own().begins_anew(agent, now_ms + claims_ahead_ms_),
        .few_at_port = parts_.rib.has_few_agents(wanted.endpoint.port),
        .epoch = wanted.epoch,
        .offers = wanted.offers};
    claims::OwnClaims& own = parts_.plane.own();
    const std::uint64_t claims_ms = now_ms + claims_ahead_ms_;
    const auto refusal = own.refusal_of(agent, attachment, claims_ms);
    if (!refusal) {
        return {};
    }
    // attach() refuses as well. It also starts and announces the freeze of the agent.
    static_cast<void>(own.attach(agent, attachment, claims_ms));
    ++counts_.attach_refused;
    counts_.frozen += *refusal == Refusal::frozen ? 1 : 0;
    return std::unexpected(error_of(*refusal));
}

void ClusterRoutes::note_deregistered(const AgentId& agent, std::uint64_t now_ms) {
    departures_.note_deregistered(agent, now_ms);
}

Departure ClusterRoutes::departure_of(const AgentId& agent) const {
    return departures_.departure_of(agent);
}

std::optional<SubscriberStatus> ClusterRoutes::subscriber_status(const AgentId& agent,
                                                                 std::uint16_t router) const {
    return claimed_status(parts_.plane.store(), agent, router_at(router));
}

bool ClusterRoutes::runs_elsewhere(const AgentId& agent, routing::AgentState reported) const {
    return is_in_service(parts_.plane.store(), agent, reported, departures_.newest_since(agent));
}

std::vector<routing::Offer> ClusterRoutes::claimed_offers(const AgentId& agent) const {
    return newest_offers(parts_.plane.store(), agent);
}

}  // namespace posthaste::controlplane
