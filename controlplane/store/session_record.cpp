// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/store/session_record.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string_view>
#include <utility>

#include "dataplane/stages/rewrite.h"

namespace posthaste::controlplane {

using routing::Origin;

namespace {

// The source that a port's name alone stands for.
std::uint8_t unnamed_source(const SavedPort& port, const routing::IpAddress& agent) {
    std::array<routing::IpAddress, routing::kPortAddressesMax> own;
    std::size_t count = 0;
    for (const routing::IpAddress& ip : port.link_addresses) {
        if (ip.family == agent.family && count < own.size()) {
            own[count++] = ip;
        }
    }
    if (count == 0) {
        return 0;
    }
    return port.sources.number_of(
        own[count == 1 ? 0 : dataplane::nearest_address(std::span(own).first(count), agent)]);
}

// nullopt: the port does not have that address any more.
std::optional<std::uint8_t> stored_source(const SavedPort& port, const StoredAgent& stored) {
    if (stored.port == port.name) {
        return unnamed_source(port, stored.ip);
    }
    const auto used =
        routing::IpAddress::from_text(std::string_view(stored.port).substr(port.name.size() + 1));
    // Earlier releases name the shared IPv4 address for agents over IPv6 too.
    if (used && used->family != stored.ip.family) {
        return unnamed_source(port, stored.ip);
    }
    if (!used || port.sources.number_of(*used) == routing::kAnySource) {
        return std::nullopt;
    }
    return port.sources.number_of(*used);
}

// The oldest version of the rules makes the SessionReview check the agent against the current ones.
void resume(routing::Registration& registration, const LiveSession& live) noexcept {
    registration.credentials.session = live.key;
    registration.credentials.session.rules_version = routing::SessionKey::kFirstRules;
    registration.credentials.process = live.process;
    registration.ip_hop_limit = live.ip_hop_limit;
    registration.is_extended = live.is_extended;
    registration.has_gate = live.has_gate;
    registration.reports_outages = live.reports_outages;
}

}  // namespace

std::string stored_port(const SavedPort& port, const routing::Endpoint& agent) {
    const routing::IpAddress& used = port.sources.of(agent.ip.family)[agent.source];
    const bool is_link = std::ranges::count(port.link_addresses, used) > 0;
    return used.is_none() || (is_link && agent.source == unnamed_source(port, agent.ip))
               ? port.name
               : port.name + "@" + used.to_text();
}

StoredAgent stored_from(const routing::Rib& rib,
                        const routing::AgentRecord& session,
                        std::span<const SavedPort> ports) {
    const routing::Registration& held = session.registration;
    return {.agent = held.agent,
            .port = stored_port(ports[held.endpoint.port], held.endpoint),
            .ip = held.endpoint.ip,
            .mac = held.endpoint.mac,
            .udp_port = held.endpoint.udp_port,
            .state = held.state,
            .multi = held.multi,
            .epoch = held.epoch,
            .moves = held.moves,
            .since = held.since,
            .lease_ms = held.lease_ms,
            .name = held.name,
            .offers = rib.offers_of(session.offers),
            .owner = held.credentials.owner,
            .tenant = held.credentials.tenant,
            .secret = held.credentials.secret,
            .keyless_extended = held.is_extended && held.credentials.owner.is_none(),
            .is_stranger = held.is_stranger};
}

std::optional<std::uint16_t> port_of(const StoredAgent& stored, std::span<const SavedPort> ports) {
    const auto port =
        std::ranges::find(ports, stored.port.substr(0, stored.port.find('@')), &SavedPort::name);
    return port == ports.end() || !port->edge
               ? std::nullopt
               : std::optional(static_cast<std::uint16_t>(port - ports.begin()));
}

Restored restore(routing::Rib& rib,
                 StoredAgent& stored,
                 std::span<const SavedPort> ports,
                 std::uint64_t now_ms,
                 const LiveSession* live) {
    const std::optional<std::uint16_t> port = port_of(stored, ports);
    // An agent in the Rib is in the ini file, or has registered since.
    if (!port || rib.find_agent(stored.agent) != nullptr) {
        return Restored::no_place;
    }
    const auto source = stored_source(ports[*port], stored);
    if (!source) {
        return Restored::no_place;
    }
    const routing::Endpoint endpoint{.ip = stored.ip,
                                     .source = *source,
                                     .udp_port = stored.udp_port,
                                     .mac = stored.mac,
                                     .port = *port};
    const routing::SessionKey key{.rules_version = stored.owner.is_none()
                                                       ? routing::SessionKey::kNone
                                                       : routing::SessionKey::kLost};
    routing::Registration registration{
        .agent = stored.agent,
        .endpoint = endpoint,
        .origin = Origin::registered,
        .state = stored.state,
        .multi = stored.multi,
        .is_extended = stored.keyless_extended,
        .is_stranger = stored.is_stranger,
        .epoch = stored.epoch,
        .moves = stored.moves,
        .since = stored.since,
        .lease_ms = stored.lease_ms,
        .name = std::move(stored.name),
        .offers = std::move(stored.offers),
        .credentials = {stored.owner, stored.tenant, key, stored.secret}};
    if (live != nullptr) {
        resume(registration, *live);
    }
    const auto outcome = rib.register_agent(std::move(registration), now_ms);
    if (outcome == routing::RegisterOutcome::added) {
        if (live != nullptr && live->is_drained) {
            static_cast<void>(rib.set_state(stored.agent, routing::AgentState::draining));
        }
        return Restored::added;
    }
    const bool full =
        !outcome.has_value() && outcome.error().code == routing::ErrorCode::overloaded;
    return full ? Restored::no_room : Restored::no_place;
}

void forget_sessions(routing::Rib& rib) {
    std::vector<routing::AgentId> agents;
    for (const auto& [agent, session] : rib.agents()) {
        if (session.registration.origin == Origin::registered) {
            agents.push_back(agent);
        }
    }
    for (const routing::AgentId& agent : agents) {
        static_cast<void>(rib.deregister_agent(agent, nullptr));
    }
}

}  // namespace posthaste::controlplane
