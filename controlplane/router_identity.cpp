// SPDX-License-Identifier: BSD-3-Clause
// Router: creates the parts that decide who may have an id, and tells them what workers have seen.
#include "controlplane/router.h"

namespace posthaste::controlplane {

namespace {

// Frames that the router itself has lost on a port, among them perhaps a probe or its answer.
std::uint64_t own_losses(const Router& router, std::uint16_t port) {
    constexpr auto kPuntFull = static_cast<std::size_t>(routing::Drop::punt_full);
    std::uint64_t lost =
        router.counters.port[port].originate_failed + router.ports[port].device->stats().rx_missed;
    for (const auto& worker : router.workers) {
        const dataplane::PortCounters& counters = worker->counters().port[port];
        lost += counters.drops[kPuntFull].read() +
                (router.ports[port].up ? counters.tx_discarded.read() : 0);
    }
    return lost;
}

}  // namespace

// An agent that is not in the Fib yet, or is there as a remote route, has no heartbeats in the Fib.
routing::Rib::LastHeard Router::last_heard() const {
    return [this](const routing::AgentId& agent) -> std::optional<std::uint32_t> {
        const routing::FibEntry* const entry = fib->find(agent);
        if (entry == nullptr || entry->kind != routing::RouteKind::local) {
            return std::nullopt;
        }
        return fib->last_heard_ms(*entry);
    };
}

void Router::open_identity() {
    ownership = std::make_unique<Ownership>(
        rib, config, Ownership::Observers{last_heard(), [this](std::uint16_t port) {
                                              return own_losses(*this, port);
                                          }});
    authenticator = std::make_unique<Authenticator>(rib, config, *ownership);
    registrar->authenticate_by(*authenticator);
}

}  // namespace posthaste::controlplane
