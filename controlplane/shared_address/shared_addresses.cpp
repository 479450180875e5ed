// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/shared_address/shared_addresses.h"

#include <algorithm>
#include <utility>

#include "controlplane/config/port_addresses.h"

namespace posthaste::controlplane {

using routing::Drop;
using routing::Family;
using routing::IpAddress;

namespace {

// The source of advertisements. None: the port has no link-local address.
IpAddress advertising_address(const PortConfig& port, const IpAddress& shared) {
    const auto own = std::ranges::find_if(port.addresses, [&shared](const auto& prefix) {
        return shared.family == Family::ipv6 ? is_link_local(prefix.address)
                                             : prefix.contains(shared);
    });
    return own == port.addresses.end() ? IpAddress{} : own->address;
}

// Whether the list has only the shared address, perhaps after the virtual router's link-local one.
bool lists_only(const std::vector<IpAddress>& listed, const IpAddress& shared) {
    return listed.back() == shared &&
           (listed.size() == 1 || (listed.size() == 2 && is_link_local(listed.front())));
}

}  // namespace

void accept_served(routing::PortRules& rules, const ServedAddress& served) {
    const bool ipv6 = served.ip.family == Family::ipv6;
    auto& accepted = ipv6 ? rules.ipv6 : rules.ipv4;
    std::uint8_t& count = ipv6 ? rules.ipv6_count : rules.ipv4_count;
    const std::vector<IpAddress> own(accepted.begin(), accepted.begin() + count);
    (ipv6 ? rules.shared_mac6 : rules.shared_mac) = served.mac;
    count = 0;
    accepted[count++] = served.ip;  // first: most frames are for it
    for (const IpAddress& ip : own) {
        if (ip != served.ip && count < routing::kPortAddressesMax) {
            accepted[count++] = ip;
        }
    }
}

SharedAddresses::SharedAddresses(std::span<const PortConfig> ports, Family family)
    : family_(family) {
    for (const PortConfig& port : ports) {
        Port& made = ports_.emplace_back();
        if (const auto& shared = shared_address_of(port, family)) {
            made.name = port.name;
            made.vlan = port.vlan;
            made.address = *shared;
            made.id = virtual_router_id(port);
            if (family == Family::ipv6) {  // RFC 9568, section 5.2.9
                made.advertised.push_back(link_local_of(virtual_router_mac(made.id, family)));
            }
            made.advertised.push_back(*shared);
            made.router.emplace(VirtualRouterOptions{});
            configure(made, port);
        }
    }
}

void SharedAddresses::configure(Port& port, const PortConfig& config) {
    const IpAddress own = advertising_address(config, port.address);
    port.derives_source = own.is_none();
    port.pseudo_header = config.shared_address_pseudo_header;
    port.router->set_options(
        {.priority = is_own(config, port.address) ? kOwnerPriority : config.shared_address_priority,
         .interval_ms = config.shared_address_interval_ms,
         .preempt = config.shared_address_preempt,
         .own = port.derives_source ? link_local_of(port.facts.mac) : own});
}

void SharedAddresses::set_config(std::span<const PortConfig> ports) {
    for (std::size_t i = 0; i < ports_.size(); ++i) {
        if (ports_[i].router) {
            configure(ports_[i], ports[i]);
        }
    }
}

void SharedAddresses::set_fitness(Fitness fitness, bool reaches_router, std::uint64_t now_ms) {
    reaches_router_ = reaches_router;
    for (Port& port : ports_) {
        if (port.router) {
            port.router->set_fitness(fitness, now_ms);
        }
    }
}

void SharedAddresses::observe(std::uint16_t port, const PortFacts& facts) {
    Port& at = ports_[port];
    if (std::exchange(at.facts, facts).mac != facts.mac && at.derives_source) {
        VirtualRouterOptions options = at.router->options();
        options.own = link_local_of(facts.mac);
        at.router->set_options(options);
    }
}

void SharedAddresses::set_port_up(std::uint16_t port, bool up, std::uint64_t now_ms) {
    Port& at = ports_[port];
    if (at.router) {
        at.up = up;
        at.hearing = {};
        start_or_stop(at, now_ms);
    }
}

void SharedAddresses::start_or_stop(Port& port, std::uint64_t now_ms) const {
    if (port.up && !leaving_ && !port.hearing.is_deaf()) {
        port.router->start(now_ms);
    } else {
        port.router->stop();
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
    if (advertised_id(frame).value_or(at.id) != at.id) {
        return Drop::none;  // of another virtual router, which may speak any version
    }
    const auto heard = parse_advertisement(frame);
    if (!heard) {
        refuse(at, heard.error(), now_ms);
        return Drop::bad_neighbour;
    }
    if (heard->source == at.router->options().own) {
        return Drop::none;  // our own frame came back
    }
    if (std::ranges::find(heard->addresses, at.address) == heard->addresses.end()) {
        note_foreign_group(at, heard->source, now_ms);
        return Drop::none;
    }
    // keepalived ignores an advertisement whose list differs from its own. It then becomes master,
    // and so tells that list.
    if (lists_only(heard->addresses, at.address)) {
        at.advertised = heard->addresses;
    }
    ++at.counters.advertisements_received;
    HeardRouter master{
        .ip = heard->source, .priority = heard->priority, .interval_ms = heard->interval_ms};
    std::ranges::copy(frame.subspan(master.mac.bytes.size(), master.mac.bytes.size()),
                      master.mac.bytes.begin());
    at.router->receive(master, now_ms);
    // A master that could not join its cluster has no other sign that it is not alone.
    at.wants_poll = reaches_router_ || master.priority == kLastResortPriority;
    return Drop::none;
}

void SharedAddresses::refuse(Port& port, std::string_view why, std::uint64_t now_ms) {
    ++port.counters.advertisements_refused;
    if (!port.warned_ms || now_ms >= *port.warned_ms + kWarningMs) {
        port.warned_ms = now_ms;
        warnings_.push_back("port " + port.name +
                            ": a VRRP advertisement was ignored: " + std::string(why));
    }
}

void SharedAddresses::note_foreign_group(Port& port,
                                         const IpAddress& source,
                                         std::uint64_t now_ms) {
    if (std::exchange(port.foreign_until_ms, now_ms + kForeignMs) != 0) {
        return;
    }
    port.router->announce_again(now_ms);
    warnings_.push_back("port " + port.name + ": " + source.to_text() +
                        " uses the virtual router id " + std::to_string(port.id) +
                        " for other addresses than " + port.address.to_text() +
                        ", which is now served with the MAC address of a port; change "
                        "shared_address_id of one of the groups");
}

bool SharedAddresses::receive_poll(std::uint16_t port,
                                   std::span<const std::uint8_t> frame,
                                   std::uint64_t now_ms) {
    Port& at = ports_[port];
    if (!at.router || !is_poll(frame, at.vlan, at.address)) {
        return false;
    }
    at.hearing.note_poll(now_ms);
    // While no polls came, a backup may have served the address with its own MAC address.
    const std::uint64_t silent_ms = now_ms - std::exchange(at.polled_ms, now_ms);
    if (silent_ms >= HearingWatch::kIntervals * at.router->options().interval_ms) {
        at.router->announce_again(now_ms);
    }
    return true;
}

void SharedAddresses::note_polled(const IpAddress& master, std::uint64_t now_ms) {
    for (Port& port : ports_) {
        if (port.router && port.router->options().own == master) {
            port.hearing.note_reported_poll(now_ms);
        }
    }
}

void SharedAddresses::add_polled_masters(std::vector<IpAddress>& masters) const {
    for (std::size_t port = 0; reaches_router_ && port < ports_.size(); ++port) {
        if (const auto master = server(port); master && !served(port)) {
            masters.push_back(*master);
        }
    }
}

void SharedAddresses::advance(std::uint64_t now_ms) {
    for (Port& port : ports_) {
        if (!port.router) {
            continue;
        }
        if (port.foreign_until_ms != 0 && port.foreign_until_ms <= now_ms) {
            port.foreign_until_ms = 0;
            port.router->announce_again(now_ms);
        }
        // With the ports' own MAC addresses, hosts keep that of a master which this one never
        // heard.
        if (port.foreign_until_ms != 0 && now_ms >= port.announce_at_ms) {
            constexpr std::uint64_t kAnnounceMs = 500;
            port.announce_at_ms = now_ms + kAnnounceMs;
            port.router->announce_again(now_ms);
        }
        watch_hearing(port, now_ms);
        port.router->advance(now_ms);
    }
}

void SharedAddresses::watch_hearing(Port& port, std::uint64_t now_ms) {
    const bool was_deaf = port.hearing.is_deaf();
    const VirtualRouterOptions& options = port.router->options();
    port.hearing.advance({.frames_received = port.facts.frames_received,
                          .interval_ms = options.interval_ms,
                          .is_master = port.router->state() == VirtualRouterState::master,
                          .may_give_up = reaches_router_ && options.priority != kOwnerPriority},
                         now_ms);
    if (port.hearing.is_deaf() == was_deaf) {
        return;
    }
    start_or_stop(port, now_ms);
    if (!was_deaf) {
        warnings_.push_back("port " + port.name + " receives nothing, not even from the other " +
                            "routers: it leaves " + port.address.to_text() +
                            " to them until a frame arrives; check its cable and the switch");
    }
}

routing::Mac SharedAddresses::mac_of(const Port& port) noexcept {
    return port.foreign_until_ms != 0 ? port.facts.mac
                                      : virtual_router_mac(port.id, port.address.family);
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
        const routing::Mac mac = mac_of(port);
        const bool turned = std::exchange(port.told_state, state) != state;
        SharedAddressOrder order;
        order.port = static_cast<std::uint16_t>(i);
        order.server_changed = std::exchange(port.told_server, serving) != serving;
        order.state_changed = std::exchange(port.told_mac, mac) != mac || turned;
        order.announce = wanted.announce;
        if (wanted.advertise) {
            const VirtualRouterOptions& options = port.router->options();
            order.advertisement = make_advertisement({mac, port.vlan},
                                                     {.source = options.own,
                                                      .id = port.id,
                                                      .priority = *wanted.advertise,
                                                      .interval_ms = options.interval_ms,
                                                      .addresses = port.advertised},
                                                     port.pseudo_header);
            ++port.counters.advertisements_sent;
        }
        if (const auto& master = port.router->other_master();
            std::exchange(port.wants_poll, false) && master) {
            order.poll = make_poll({port.facts.mac, port.vlan}, master->mac, port.address);
        }
        if (turned && state == VirtualRouterState::master) {
            ++port.counters.times_served;
        }
        if (order.server_changed || order.state_changed || order.announce ||
            !order.advertisement.empty() || !order.poll.empty()) {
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
    return ServedAddress{.ip = at.address, .mac = mac_of(at)};
}

bool SharedAddresses::has_foreign_group(std::size_t port) const noexcept {
    return ports_[port].foreign_until_ms != 0;
}

bool SharedAddresses::is_deaf(std::size_t port) const noexcept {
    return ports_[port].hearing.is_deaf();
}

bool SharedAddresses::hears_able_master() const noexcept {
    return std::ranges::any_of(ports_, [](const Port& port) {
        return port.router && port.router->other_master() &&
               port.router->other_master()->priority > kLastResortPriority;
    });
}

bool SharedAddresses::hears_other_router(std::uint64_t now_ms) const noexcept {
    return std::ranges::any_of(ports_, [now_ms](const Port& port) {
        if (!port.router) {
            return false;
        }
        const std::uint64_t valid_ms =
            HearingWatch::kIntervals * port.router->options().interval_ms;
        return port.router->other_master() ||
               (port.polled_ms != 0 && now_ms < port.polled_ms + valid_ms);
    });
}

const SharedAddressCounters& SharedAddresses::counters(std::size_t port) const noexcept {
    return ports_[port].counters;
}

}  // namespace posthaste::controlplane
