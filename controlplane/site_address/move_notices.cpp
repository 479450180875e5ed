// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/site_address/move_notices.h"

#include <algorithm>
#include <utility>

#include "controlplane/config/ip_routes.h"
#include "controlplane/config/port_addresses.h"
#include "dataplane/stages/rewrite.h"
#include "routing/frame/own_frame.h"

namespace posthaste::controlplane {

namespace {

constexpr std::size_t kNoticeBucketsPerTurn = 1'024;
constexpr std::size_t kNoticesPerTurn = 64;

}  // namespace

void MoveNotices::begin(std::size_t port) {
    if (!service_addresses(parts_.config.ports[port]).empty()) {
        ports_ |= std::uint64_t{1} << port;
        bucket_ = 0;
    }
}

// If the Rib's table grows meanwhile, some agents are left out. They move at their next heartbeat.
void MoveNotices::advance(std::uint64_t now_ms) {
    if (!is_running() || std::exchange(advanced_ms_, now_ms) == now_ms) {
        return;
    }
    const routing::Rib::Agents& agents = parts_.rib.agents();
    const std::size_t end = std::min(agents.bucket_count(), bucket_ + kNoticeBucketsPerTurn);
    for (std::size_t sent = 0; bucket_ < end && sent < kNoticesPerTurn; ++bucket_) {
        for (auto at = agents.begin(bucket_); at != agents.end(bucket_); ++at) {
            const routing::Registration& agent = at->second.registration;
            if ((ports_ >> agent.endpoint.port & 1) == 0 || agent.credentials.owner.is_none()) {
                continue;
            }
            if (!notify(agent, now_ms)) {
                return;
            }
            ++sent;
        }
    }
    if (bucket_ >= agents.bucket_count()) {
        ports_ = 0;
    }
}

bool MoveNotices::notify(const routing::Registration& agent, std::uint64_t now_ms) {
    const auto& ports = parts_.publisher.state().ports;
    const routing::Endpoint& at = agent.endpoint;
    const routing::IpAddress& used = ports[at.port].rules.sources.of(at.ip.family)[at.source];
    if (std::ranges::count(service_addresses(parts_.config.ports[at.port]), used) == 0) {
        return true;
    }
    const auto way = ports[at.port].up ? std::optional(at) : other_way(at, used, now_ms);
    const auto hop = way ? dataplane::hop_to_agent(ports[way->port], *way) : std::nullopt;
    return !way || !hop ||
           parts_.io.try_originate(0,
                                   way->port,
                                   routing::write_notice(*hop,
                                                         agent.agent,
                                                         routing::ErrorCode::unauthorised,
                                                         "path changed: send a heartbeat"));
}

std::optional<routing::Endpoint> MoveNotices::other_way(routing::Endpoint agent,
                                                        const routing::IpAddress& used,
                                                        std::uint64_t now_ms) {
    const auto& ports = parts_.publisher.state().ports;
    for (std::size_t i = 0; i < ports.size(); ++i) {
        agent.port = static_cast<std::uint16_t>(i);
        agent.source = ports[i].rules.sources.number_of(used);
        if (!ports[i].up || agent.source == routing::kAnySource) {
            continue;
        }
        const RouteMatch route = match_routes(all_routes(parts_.config.ports[i]), agent.ip);
        for (const routing::IpAddress& gateway : route.gateways) {
            if (const auto mac = parts_.neighbours.resolve(agent.port, gateway, now_ms)) {
                agent.mac = *mac;
                return agent;
            }
        }
    }
    return std::nullopt;
}

}  // namespace posthaste::controlplane
