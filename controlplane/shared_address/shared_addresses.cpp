// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/shared_address/shared_addresses.h"

#include <algorithm>
#include <utility>

#include "controlplane/config/port_addresses.h"

namespace posthaste::controlplane {

using routing::Drop;
using routing::IpAddress;

namespace {

VirtualRouterOptions options_of(const PortConfig& port) {
    const IpAddress& shared = *port.shared_address;
    const auto own = std::ranges::find_if(
        port.addresses, [&shared](const auto& prefix) { return prefix.contains(shared); });
    return {.priority = is_own(port, shared) ? kOwnerPriority : port.shared_address_priority,
            .interval_ms = port.shared_address_interval_ms,
            .preempt = port.shared_address_preempt,
            .own = own->address};
}

}  // namespace

void accept_served(routing::PortRules& rules, const ServedAddress& served) {
    const routing::PortRules own = rules;
    rules.shared_mac = served.mac;
    rules.ipv4_count = 0;
    rules.ipv4[rules.ipv4_count++] = served.ip;  // first: most frames are for it
    for (std::size_t i = 0; i < own.ipv4_count; ++i) {
        if (own.ipv4[i] != served.ip && rules.ipv4_count < routing::kPortAddressesMax) {
            rules.ipv4[rules.ipv4_count++] = own.ipv4[i];
        }
    }
}

SharedAddresses::SharedAddresses(std::span<const PortConfig> ports, std::uint32_t adopt_ms)
    : adopt_ms_(adopt_ms) {
    for (const PortConfig& port : ports) {
        Port& made = ports_.emplace_back();
        if (port.shared_address) {
            made.name = port.name;
            made.vlan = port.vlan;
            made.address = *port.shared_address;
            made.id = virtual_router_id(port);
            made.router.emplace(options_of(port));
        }
    }
}

void SharedAddresses::set_config(std::span<const PortConfig> ports) {
    for (std::size_t i = 0; i < ports_.size(); ++i) {
        if (ports_[i].router) {
            ports_[i].router->set_options(options_of(ports[i]));
        }
    }
}

void SharedAddresses::set_port_up(std::uint16_t port, bool up, std::uint64_t now_ms) {
    std::optional<VirtualRouter>& router = ports_[port].router;
    if (!router) {
        return;
    }
    if (up && !leaving_) {
        router->start(now_ms);
    } else {
        router->stop();
    }
}

void SharedAddresses::leave() {
    leaving_ = true;
    for (Port& port : ports_) {
        if (port.router) {
            port.router->stop();
        }
    }
}

Drop SharedAddresses::receive(std::uint16_t port,
                              std::span<const std::uint8_t> frame,
                              std::uint64_t now_ms) {
    Port& at = ports_[port];
    if (!at.router) {
        return Drop::wrong_address;
    }
    const auto heard = parse_advertisement(frame);
    if (!heard) {
        ++at.counters.advertisements_refused;
        warnings_.push_back("port " + at.name +
                            ": a VRRP advertisement was ignored: " + std::string(heard.error()));
        return Drop::bad_neighbour;
    }
    if (heard->id != at.id || heard->source == at.router->options().own) {
        return Drop::none;  // of another virtual router, or our own frame came back
    }
    ++at.counters.advertisements_received;
    if (std::ranges::find(heard->addresses, at.address) == heard->addresses.end()) {
        warnings_.push_back("port " + at.name + ": " + heard->source.to_text() +
                            " uses the virtual router id " + std::to_string(at.id) +
                            " for other addresses than " + at.address.to_text() +
                            "; change shared_address or shared_address_id of one of the routers");
    }
    at.router->receive(
        {.ip = heard->source, .priority = heard->priority, .interval_ms = heard->interval_ms},
        now_ms);
    return Drop::none;
}

void SharedAddresses::advance(std::uint64_t now_ms) {
    for (Port& port : ports_) {
        if (!port.router) {
            continue;
        }
        port.router->advance(now_ms);
        if (port.router->state() != VirtualRouterState::master) {
            port.adopts_until_ms = 0;
        } else if (port.told_state != VirtualRouterState::master) {
            port.adopts_until_ms = now_ms + adopt_ms_;
        } else if (port.adopts_until_ms <= now_ms) {
            port.adopts_until_ms = 0;
        }
    }
}

std::vector<SharedAddressOrder> SharedAddresses::take_orders() {
    std::vector<SharedAddressOrder> orders;
    for (std::size_t i = 0; i < ports_.size(); ++i) {
        Port& port = ports_[i];
        if (!port.router) {
            continue;
        }
        const VirtualRouterOrders wanted = port.router->take_orders();
        const VirtualRouterState state = port.router->state();
        const std::optional<IpAddress> serving = server(i);
        const bool adopts = adopts_agents(i);
        const bool turned = std::exchange(port.told_state, state) != state;
        SharedAddressOrder order;
        order.port = static_cast<std::uint16_t>(i);
        order.server_changed = std::exchange(port.told_server, serving) != serving;
        order.state_changed = std::exchange(port.told_adopts, adopts) != adopts || turned;
        order.announce = wanted.announce;
        if (wanted.advertise) {
            const VirtualRouterOptions& options = port.router->options();
            order.advertisement = make_advertisement({virtual_router_mac(port.id), port.vlan},
                                                     {.source = options.own,
                                                      .id = port.id,
                                                      .priority = *wanted.advertise,
                                                      .interval_ms = options.interval_ms,
                                                      .addresses = {port.address}});
            ++port.counters.advertisements_sent;
        }
        if (turned && state == VirtualRouterState::master) {
            ++port.counters.times_served;
        }
        if (order.server_changed || order.state_changed || order.announce ||
            !order.advertisement.empty()) {
            orders.push_back(std::move(order));
        }
    }
    return orders;
}

std::vector<std::string> SharedAddresses::take_warnings() {
    return std::exchange(warnings_, {});
}

const VirtualRouter* SharedAddresses::virtual_router(std::size_t port) const noexcept {
    return ports_[port].router ? &*ports_[port].router : nullptr;
}

std::optional<IpAddress> SharedAddresses::server(std::size_t port) const noexcept {
    const std::optional<VirtualRouter>& router = ports_[port].router;
    if (!router) {
        return std::nullopt;
    }
    if (router->state() == VirtualRouterState::master) {
        return router->options().own;
    }
    const std::optional<HeardRouter>& other = router->other_master();
    return other ? std::optional(other->ip) : std::nullopt;
}

std::optional<ServedAddress> SharedAddresses::served(std::size_t port) const noexcept {
    const Port& at = ports_[port];
    if (!at.router || at.router->state() != VirtualRouterState::master) {
        return std::nullopt;
    }
    return ServedAddress{.ip = at.address, .mac = virtual_router_mac(at.id)};
}

bool SharedAddresses::adopts_agents(std::size_t port) const noexcept {
    return ports_[port].adopts_until_ms != 0;
}

const SharedAddressCounters& SharedAddresses::counters(std::size_t port) const noexcept {
    return ports_[port].counters;
}

}  // namespace posthaste::controlplane
