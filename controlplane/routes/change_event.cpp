// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/routes/change_event.h"

#include "controlplane/config/endpoint_text.h"

namespace posthaste::controlplane {

using routing::FibEntry;
using routing::RouteKind;

namespace {

bool is_elsewhere(const FibEntry& before, const FibEntry& now) {
    if (before.kind != now.kind) {
        return true;
    }
    return now.kind == RouteKind::local ? before.endpoint.port != now.endpoint.port ||
                                              before.endpoint.ip != now.endpoint.ip ||
                                              before.endpoint.udp_port != now.endpoint.udp_port
                                        : before.router != now.router;
}

}  // namespace

std::optional<NotedEvent> event_of(const FibEntry* before,
                                   const FibEntry* now,
                                   const Config& config,
                                   std::uint64_t wall_ms) {
    const FibEntry* const entry = now != nullptr ? now : before;
    if (entry == nullptr || entry->kind == RouteKind::capability) {
        return std::nullopt;
    }
    NotedEvent event{.kind = NotedKind::agent_gone, .at_ms = wall_ms, .agent = entry->agent};
    if (now != nullptr) {
        event.kind = before == nullptr             ? NotedKind::agent_attached
                     : is_elsewhere(*before, *now) ? NotedKind::agent_moved
                                                   : NotedKind::agent_changed;
    }
    if (entry->kind == RouteKind::local) {
        event.name = config.ports[entry->endpoint.port].name;
        event.detail = text_of(entry->endpoint.ip, entry->endpoint.udp_port);
    } else {
        event.detail = "at another router";
    }
    return event;
}

}  // namespace posthaste::controlplane
