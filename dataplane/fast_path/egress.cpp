// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/fast_path/egress.h"

#include <bit>
#include <cstring>

#include "dataplane/stages/rewrite.h"

namespace posthaste::dataplane {

namespace {

using routing::Ipv4Template;
using routing::Ipv6Template;
using routing::NextHop;

std::uint64_t ipv4_addresses(const std::uint8_t* message) noexcept {
    return std::uint64_t{routing::outer::load<std::uint32_t>(message - 16)} +
           routing::outer::load<std::uint32_t>(message - 12);
}

std::uint64_t ipv6_addresses(const std::uint8_t* message) noexcept {
    namespace outer = routing::outer;
    return outer::halves(
        outer::add_words(outer::add_words(outer::load<std::uint64_t>(message - 40),
                                          outer::load<std::uint64_t>(message - 32)),
                         outer::add_words(outer::load<std::uint64_t>(message - 24),
                                          outer::load<std::uint64_t>(message - 16))));
}

std::uint8_t traffic_class_of(const std::uint8_t* message, bool ipv6) noexcept {
    const routing::Family family = ipv6 ? routing::Family::ipv6 : routing::Family::ipv4;
    return routing::outer::traffic_class_of(message - routing::ip_udp_bytes(family), family);
}

// The common case. A local variable, since the compiler must assume that writing a frame changes
// members.
struct DirectWay {
    FastBurst& fast;
    Burst& burst;
    const PreparedPort* ports;
    std::uint64_t direct;

    // For a frame over IPv4. False: it needs more, and is unchanged.
    [[nodiscard]] POSTHASTE_IN_LOOP bool take(unsigned lane,
                                              std::uint32_t where,
                                              __m128i addresses) const noexcept {
        if ((direct >> where & 1) == 0 || fast.bytes[lane] > ports[where].ipv4_bytes_max)
            [[unlikely]] {
            return false;
        }
        std::uint8_t* const message = burst.message[lane];
        burst.egress[lane] = static_cast<std::uint16_t>(where);
        ports[where].usual_ipv4.write(message, addresses, ipv4_addresses(message));
        return true;
    }
};

// The first of the port's own addresses that has the longest prefix in common with `ip`.
const Ipv4Template& nearest_ipv4(const PreparedPort& port, std::uint32_t ip) noexcept {
    unsigned best = 0;
    std::uint32_t least = port.own_ipv4_address[0] ^ ip;
    for (unsigned i = 1; i < port.own_ipv4_count; ++i) {
        const std::uint32_t differ = port.own_ipv4_address[i] ^ ip;
        const bool nearer = differ < (least & ~differ);  // its highest bit is a lower one
        best = nearer ? i : best;
        least = nearer ? differ : least;
    }
    return port.own_ipv4[best];
}

}  // namespace

Egress::Egress(FastBurst& fast, std::uint64_t with_room) noexcept
    : fast_(fast),
      burst_(fast.burst),
      ports_(fast.forwarding.prepared.data()),
      open_(fast.forwarding.open_ports & with_room) {
    if (fast.port.role == Role::fabric) {
        open_ &= fast.forwarding.edge_ports;  // templates add the flag `relayed`, which these have
    }
    constexpr std::uint64_t kInlined = (2U << NextHop::kPortMax) - 1;
    // A frame that came with a tag has room for one.
    direct_ = open_ & kInlined &
              (fast.port.rules.vlan != 0 ? fast.forwarding.one_source_ports
                                         : fast.forwarding.direct_ports);
}

bool Egress::refuse(unsigned lane, SlowReason why) noexcept {
    fast_.leave(LaneMask::of(lane), why);
    return false;
}

std::uint64_t Egress::old_addresses(unsigned lane) const noexcept {
    const std::uint8_t* const message = burst_.message[lane];
    return fast_.ipv6.has(lane) ? ipv6_addresses(message) : ipv4_addresses(message);
}

// For a message that is too long for some host of the port.
bool Egress::fits_path(unsigned lane,
                       std::uint32_t port,
                       routing::Family family,
                       __m128i host) const noexcept {
    routing::IpAddress ip{.family = family};
    std::memcpy(ip.bytes.data(), &host, ip.size());
    return fast_.bytes[lane] <= fast_.forwarding.bytes_max_to(static_cast<std::uint16_t>(port), ip);
}

// Whether the message may leave by this port. If not, it is left to the stages. `host` begins with
// the IP address that it goes to.
bool Egress::fits(unsigned lane,
                  std::uint32_t port,
                  routing::Family family,
                  __m128i host) noexcept {
    if (port >= 64 || (open_ >> port & 1) == 0) [[unlikely]] {
        const bool by_policy =
            port < fast_.forwarding.prepared.size() && ports_[port].has_egress_policy;
        return refuse(lane, by_policy ? SlowReason::policy : SlowReason::egress);
    }
    const std::uint32_t bytes_max =
        family == routing::Family::ipv4 ? ports_[port].ipv4_bytes_max : ports_[port].ipv6_bytes_max;
    const std::ptrdiff_t room =
        burst_.message[lane] - static_cast<std::uint8_t*>(burst_.frame[lane]->buf_addr);
    if (room < std::ptrdiff_t(routing::outer_bytes(family, true))) [[unlikely]] {
        return refuse(lane, SlowReason::egress);
    }
    if (fast_.bytes[lane] > bytes_max) [[unlikely]] {
        return (bytes_max != 0 && fits_path(lane, port, family, host)) ||
               refuse(lane, SlowReason::egress);
    }
    return true;
}

// Adds the VLAN tag to new outer headers, and makes the frame begin with them.
void Egress::finish(unsigned lane, std::uint32_t port, std::uint32_t outer_bytes) noexcept {
    namespace outer = routing::outer;
    rte_mbuf& buffer = *burst_.frame[lane];
    std::uint8_t* frame = burst_.message[lane] - outer_bytes;
    std::uint32_t length = fast_.bytes[lane] + outer_bytes;
    if (const std::uint32_t tag = ports_[port].vlan_tag; tag != 0) {
        const auto macs = outer::load<std::uint64_t>(frame);
        const auto rest = outer::load<std::uint32_t>(frame + 8);
        frame -= outer::kTagBytes;
        length += outer::kTagBytes;
        outer::store(frame, macs);
        outer::store(frame + 8, rest | std::uint64_t{tag} << 32);
    }
    buffer.data_off =
        static_cast<std::uint16_t>(frame - static_cast<std::uint8_t*>(buffer.buf_addr));
    buffer.data_len = static_cast<std::uint16_t>(length);
    buffer.pkt_len = length;
    burst_.egress[lane] = static_cast<std::uint16_t>(port);
}

// For frames that took the direct way. A loop of its own, so that untagged ports pay nothing.
void Egress::finish_tagged(LaneMask lanes) noexcept {
    if (fast_.port.rules.vlan != 0) {
        for (const unsigned lane : lanes) {
            finish(lane, burst_.egress[lane], Ipv4Template::kOuterBytes);
        }
    }
}

bool Egress::over_ipv4(unsigned lane,
                       std::uint32_t port,
                       __m128i addresses,
                       std::uint8_t source) noexcept {
    namespace outer = routing::outer;
    if (!fits(lane, port, routing::Family::ipv4, addresses)) [[unlikely]] {
        return false;
    }
    const PreparedPort& out = ports_[port];
    const Ipv4Template* from = &out.ipv4_sources[source];
    if ((out.ipv4_source_mask >> source & 1) == 0) {
        from = &nearest_ipv4(
            out, __builtin_bswap32(static_cast<std::uint32_t>(_mm_cvtsi128_si32(addresses))));
    }
    std::uint8_t* const message = burst_.message[lane];
    const std::uint64_t old = old_addresses(lane);
    if (fast_.ipv6.has(lane)) {
        std::uint8_t* const ip = message - Ipv4Template::kOuterBytes + outer::kEthernetBytes;
        outer::store_be16(ip, 0x4500U | traffic_class_of(message, true));
        outer::store_be16(ip + 2, fast_.bytes[lane] + outer::kIpv4Bytes + outer::kUdpBytes);
    }
    from->write(message, addresses, old);
    finish(lane, port, Ipv4Template::kOuterBytes);
    return true;
}

bool Egress::over_ipv6(unsigned lane, const Way& way) noexcept {
    if (!fits(lane, way.port, routing::Family::ipv6, routing::load_128(&way.ip.bytes)))
        [[unlikely]] {
        return false;
    }
    std::uint8_t* const message = burst_.message[lane];
    if (routing::outer::load<std::uint16_t>(message - 2) == 0) [[unlikely]] {
        return refuse(lane,
                      SlowReason::headers);  // IPv6 needs a checksum, which rewrite() computes
    }
    const PreparedPort& out = ports_[way.port];
    const Ipv6Template* from = &out.ipv6_sources[way.source];
    if ((out.ipv6_source_mask >> way.source & 1) == 0) {
        const routing::PortRules& rules = fast_.forwarding.ports[way.port].rules;
        from = &out.own_ipv6[nearest_address(rules.own_addresses(routing::Family::ipv6), way.ip)];
    }
    from->write(message,
                way.mac,
                way.ip,
                way.udp_port,
                old_addresses(lane),
                traffic_class_of(message, fast_.ipv6.has(lane)));
    finish(lane, way.port, Ipv6Template::kOuterBytes);
    return true;
}

bool Egress::by_way(unsigned lane, const Way& way) noexcept {
    using routing::outer::load;
    if (way.ip.family == routing::Family::ipv6) {
        return over_ipv6(lane, way);
    }
    const std::uint8_t* const mac = way.mac.bytes.data();
    const __m128i addresses = _mm_setr_epi32(
        load<int>(way.ip.bytes.data()),
        load<int>(mac),
        static_cast<int>(load<std::uint16_t>(mac + 4) | std::uint32_t{way.udp_port} << 16),
        0);
    return over_ipv4(lane, way.port, addresses, way.source);
}

bool Egress::by_next_hop(unsigned lane) noexcept {
    const NextHop& hop = burst_.dst_nexthop[lane];
    const routing::Fib& fib = fast_.tables.fib;
    if (hop.is_local()) {
        return over_ipv4(lane, hop.port(), routing::load_128(&hop), 0);
    }
    if (hop.is_host()) {
        const routing::Endpoint& host = fib.host_of(hop, fast_.entry[lane]);
        const routing::Mac* mac = &host.mac;
        std::uint16_t port = host.port;
        if (host.adjacency != routing::kNoAdjacency) [[unlikely]] {
            const Adjacency* const via = fast_.forwarding.resolved(host.adjacency);
            if (via == nullptr) {
                return refuse(lane, SlowReason::destination);
            }
            mac = &via->mac;
            port = via->port;
        }
        return by_way(lane, {host.ip, *mac, hop.udp_port(), port, host.source});
    }
    const bool leads_on = hop.is_remote() && fast_.port.role == Role::edge &&
                          hop.fresh(burst_.now_ms) && !fib.routers().out(hop.router());
    const Adjacency* router = leads_on ? fast_.forwarding.resolved(hop.adjacency()) : nullptr;
    if (router != nullptr && router->path_count != 0) {
        const ForwardingState& forwarding = fast_.forwarding;
        router = &forwarding.adjacencies[forwarding.path_for(hop.adjacency(), fast_.header(lane))];
    }
    if (router == nullptr || !router->resolved) [[unlikely]] {
        return refuse(lane, SlowReason::destination);
    }
    if (fast_.bytes[lane] > router->bytes_max || router->udp_source != 0) [[unlikely]] {
        return refuse(lane, SlowReason::egress);
    }
    const bool done = by_way(
        lane, {router->ip, router->mac, __builtin_bswap16(router->udp_port), router->port, 0});
    if (router->detour != routing::kNoDetour && done) [[unlikely]] {
        routing::mark_for_detour(burst_.message[lane], router->detour);
    }
    remote_ += done ? 1 : 0;
    return done;
}

// The common case of frames over IPv6, whose outer headers keep their length. Returns the other
// lanes.
POSTHASTE_AVX2_AES LaneMask Egress::within_ipv6(LaneMask lanes) noexcept {
    const FastBurst& fast = fast_;
    Burst& burst = burst_;
    const routing::Fib& fib = fast.tables.fib;
    const PreparedPort* const ports = ports_;
    const std::uint64_t direct = open_ & fast.forwarding.direct_ipv6_ports;
    LaneMask others;
    for (const unsigned lane : lanes) {
        const NextHop& hop = burst.dst_nexthop[lane];
        const routing::Endpoint* const host =
            hop.is_host() ? &fib.host_of(hop, fast.entry[lane]) : nullptr;
        if (host == nullptr || host->ip.family != routing::Family::ipv6 ||
            host->adjacency != routing::kNoAdjacency || host->port >= 64 ||
            (direct >> host->port & 1) == 0 ||
            (ports[host->port].ipv6_source_mask >> host->source & 1) == 0 ||
            fast.bytes[lane] > ports[host->port].ipv6_bytes_max) [[unlikely]] {
            others.set(lane);
            continue;
        }
        std::uint8_t* const message = burst.message[lane];
        burst.egress[lane] = host->port;
        ports[host->port].ipv6_sources[host->source].write(message,
                                                           host->mac,
                                                           host->ip,
                                                           hop.udp_port(),
                                                           ipv6_addresses(message),
                                                           traffic_class_of(message, true));
    }
    return others;
}

POSTHASTE_AVX2_AES LaneMask Egress::by_any_way(LaneMask lanes) noexcept {
    for (const unsigned lane : lanes) {
        if (const NextHop& hop = burst_.dst_nexthop[lane]; hop.is_host()) {
            routing::prefetch_line(&fast_.tables.fib.host_of(hop, fast_.entry[lane]));
        }
    }
    const LaneMask ipv6 = fast_.port.rules.vlan == 0 ? lanes & fast_.ipv6 : LaneMask();
    for (const unsigned lane : ipv6.any() ? (lanes - ipv6) | within_ipv6(ipv6) : lanes) {
        static_cast<void>(by_next_hop(lane));
    }
    return lanes & fast_.open;
}

POSTHASTE_AVX2_AES LaneMask Egress::to_next_hops(LaneMask lanes) noexcept {
    const DirectWay direct{fast_, burst_, ports_, direct_};
    LaneMask others = direct_ == 0 ? lanes : lanes & fast_.ipv6;
    for (const unsigned lane : lanes - others) {
        const NextHop& hop = direct.burst.dst_nexthop[lane];
        if (!direct.take(lane, hop.where(), routing::load_128(&hop))) {
            others.set(lane);
        }
    }
    finish_tagged(lanes - others);
    return others.any() ? (lanes - others) | by_any_way(others) : lanes;
}

POSTHASTE_AVX2_AES LaneMask Egress::to_agents(LaneMask lanes) noexcept {
    // With frames of both families, all take the longer way.
    const DirectWay direct{fast_, burst_, ports_, (lanes & fast_.ipv6).any() ? 0 : direct_};
    FastBurst& fast = direct.fast;
    LaneMask others;
    const auto destination = [&direct](unsigned lane) -> const routing::AgentId& {
        return reinterpret_cast<const routing::WireHeader*>(direct.burst.message[lane])
            ->destination;
    };
    const auto send = [&](unsigned lane, const routing::RouteLine::Copy& route) POSTHASTE_LAMBDA {
        if (!direct.take(lane, route.where(), route.addresses)) [[unlikely]] {
            direct.burst.dst_nexthop[lane] = route.hop();
            fast.entry[lane] = route.number();
            others.set(lane);
        }
    };
    const LaneMask unknown = for_each_route(lanes, fast.destination_line, destination, send);
    finish_tagged(lanes - unknown - others);
    fast.leave(unknown, SlowReason::destination);
    const LaneMask done = (lanes - unknown - others) | (others.any() ? by_any_way(others) : others);
    fast.ids_found += done.count();
    return done;
}

}  // namespace posthaste::dataplane
