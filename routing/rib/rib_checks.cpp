// SPDX-License-Identifier: BSD-3-Clause
#include "routing/rib/rib_checks.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "routing/base/text.h"
#include "routing/capability/capability_name.h"

namespace posthaste::routing {

namespace {

// The error of the n-th offer, counted from 1; empty if it is valid.
std::string wrong_with(const Offer& offer, std::size_t n) {
    const auto what = [&] {
        return (offer.kind == OfferKind::name ? "capability " : "pattern ") + std::to_string(n);
    };
    if (offer.kind == OfferKind::name && !is_capability_name(offer.text)) {
        return what() +
               " is not 1 to 100 bytes of words of a-z 0-9, joined by - _ . or /, with an optional "
               ":version";
    }
    if (offer.priority > kProviderPriorityMax) {
        return what() + " has priority " + std::to_string(offer.priority) + ", at most 1000";
    }
    if (offer.weight < 1 || offer.weight > kProviderWeightMax) {
        return what() + " has weight " + std::to_string(offer.weight) + ", 1 to 1000";
    }
    return {};
}

}  // namespace

std::optional<RibError> check_offers(std::span<const Offer> offers, std::size_t count_max) {
    if (offers.size() > count_max) {
        return rib_error(ErrorCode::too_large,
                         std::to_string(offers.size()) + " capabilities, at most " +
                             std::to_string(count_max) + " are allowed");
    }
    for (std::size_t i = 0; i < offers.size(); ++i) {
        if (std::string wrong = wrong_with(offers[i], i + 1); !wrong.empty()) {
            return rib_error(ErrorCode::malformed, std::move(wrong));
        }
        if (std::ranges::any_of(offers.first(i), [&](const Offer& other) {
                return other.kind == offers[i].kind && other.text == offers[i].text;
            })) {
            return rib_error(ErrorCode::malformed,
                             "capability " + offers[i].text + " is named twice");
        }
        if (offers[i].has_subscription_numbers() && !offers[i].is_subscription &&
            has_subscription(offers)) {
            return rib_error(ErrorCode::malformed,
                             "an agent that subscribes cannot offer " + to_text(offers[i]) +
                                 "; raise its priority or weight");
        }
    }
    return std::nullopt;
}

int authority(Origin origin) noexcept {
    switch (origin) {
        case Origin::registered:
            return 1;
        case Origin::operator_set:
            return 2;
        case Origin::configured:
            return 3;
    }
    return -1;
}

std::string_view words_for(Origin origin) noexcept {
    return origin == Origin::configured ? "is configured" : "was set by the operator";
}

RibError rib_error(ErrorCode code, std::string detail) {
    return {code, std::move(detail)};
}

RibError share_used_error(const ShareUsed& share) {
    return {.code = ErrorCode::overloaded,
            .detail = share.to_text(share.tenant ? "the tenant" : "the port"),
            .share_used = share,
            .table = share.what};
}

TableUser user_of(const Registration& registration, TenantSlots& slots) {
    return TableUser::port(registration.endpoint.port,
                           registration.origin == Origin::registered,
                           slots.slot_of(registration.credentials.tenant));
}

RibError tenant_share_error(const Rib& rib, Shared table, TenantSlot tenant) {
    const TenantShares& shares = rib.tenant_shares(table);
    return share_used_error(
        {table, shares.taken_by(tenant), shares.places(), rib.tenant_slots().hash_of(tenant)});
}

std::optional<RibError> check_tenant(
    const Rib& rib, Shared table, const TableUser& user, std::uint64_t count, std::uint64_t held) {
    const std::uint64_t room = rib.room_for_port(table, user.index) + held;
    if (!user.limited || count <= rib.tenant_shares(table).room_for(user.tenant, room)) {
        return std::nullopt;
    }
    return tenant_share_error(rib, table, user.tenant);
}

std::optional<RibError> check_new_tenant(const Rib& rib,
                                         const AgentRecord& agent,
                                         const TableUser& before,
                                         const TableUser& now) {
    if (before.tenant == now.tenant) {
        return std::nullopt;
    }
    if (auto full = check_tenant(rib, Shared::agents, now, 1, 1)) {
        return full;
    }
    return check_tenant(rib, Shared::providers, now, agent.offers.size(), agent.offers.size());
}

bool may_be_agent(const AgentId& id) noexcept {
    return !id.is_nil() && id != kRouterId && !is_capability_key(id);
}

bool is_valid(AgentState state) noexcept {
    return state == AgentState::running || state == AgentState::draining ||
           state == AgentState::stopped;
}

std::optional<RibError> check_registration(const Registration& registration,
                                           const RibLimits& limits) {
    if (!may_be_agent(registration.agent)) {
        return rib_error(ErrorCode::malformed,
                         registration.agent.to_text() + " cannot be the id of an agent");
    }
    if (!registration.endpoint.ip.is_host_or_loopback()) {
        return rib_error(
            ErrorCode::malformed,
            "address " + registration.endpoint.ip.to_text() + " is not that of a host");
    }
    if (registration.endpoint.udp_port == 0) {
        return rib_error(ErrorCode::malformed, "UDP port 0 cannot be sent to");
    }
    if (!is_valid(registration.state)) {
        return rib_error(ErrorCode::malformed, "the agent's state is invalid");
    }
    if (registration.name.size() > kAgentNameMax || !is_printable_utf8(registration.name)) {
        return rib_error(ErrorCode::malformed,
                         "the agent's name is not at most 255 bytes of printable UTF-8");
    }
    return check_offers(registration.offers, limits.capabilities_max);
}

RibError unknown_agent_error(const AgentId& agent) {
    return rib_error(ErrorCode::unknown_agent, "agent " + agent.to_text() + " is not registered");
}

RibError id_in_use_error(const AgentId& agent, const std::string& why) {
    return {.code = ErrorCode::unauthorised,
            .detail = "agent " + agent.to_text() + " " + why,
            .cause = RefusalCause::id_in_use};
}

}  // namespace posthaste::routing
