// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/store/session_record.h"

#include <algorithm>
#include <utility>

namespace posthaste::controlplane {

using routing::Origin;

StoredAgent stored_from(const routing::Rib& rib,
                        const routing::AgentRecord& session,
                        std::span<const SavedPort> ports) {
    const routing::Registration& held = session.registration;
    const SavedPort& port = ports[held.endpoint.port];
    const bool shared = !port.shared_name.empty() && !held.endpoint.at_own_address;
    return {.agent = held.agent,
            .port = shared ? port.shared_name : port.name,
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
            .secret = held.credentials.secret};
}

Restored restore(routing::Rib& rib,
                 StoredAgent& stored,
                 std::span<const SavedPort> ports,
                 std::uint64_t now_ms) {
    const auto port = std::ranges::find_if(ports, [&stored](const SavedPort& known) {
        return stored.port == known.name || stored.port == known.shared_name;
    });
    // An agent in the Rib is in the ini file, or has registered since.
    if (port == ports.end() || !port->edge || rib.find_agent(stored.agent) != nullptr) {
        return Restored::no_place;
    }
    const bool at_own_address = !port->shared_name.empty() && stored.port == port->name;
    const routing::Endpoint endpoint{.ip = stored.ip,
                                     .at_own_address = at_own_address,
                                     .udp_port = stored.udp_port,
                                     .mac = stored.mac,
                                     .port = static_cast<std::uint16_t>(port - ports.begin())};
    const routing::SessionKey key{.rules_version = stored.owner.is_none()
                                                       ? routing::SessionKey::kNone
                                                       : routing::SessionKey::kLost};
    const auto outcome =
        rib.register_agent({.agent = stored.agent,
                            .endpoint = endpoint,
                            .origin = Origin::registered,
                            .state = stored.state,
                            .multi = stored.multi,
                            .epoch = stored.epoch,
                            .moves = stored.moves,
                            .since = stored.since,
                            .lease_ms = stored.lease_ms,
                            .name = std::move(stored.name),
                            .offers = std::move(stored.offers),
                            .credentials = {stored.owner, stored.tenant, key, stored.secret}},
                           now_ms);
    if (outcome == routing::RegisterOutcome::added) {
        return Restored::added;
    }
    const bool full =
        !outcome.has_value() && outcome.error().code == routing::ErrorCode::overloaded;
    return full ? Restored::no_room : Restored::no_place;
}

}  // namespace posthaste::controlplane
