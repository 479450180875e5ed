// SPDX-License-Identifier: BSD-3-Clause
// Validates the senders of frames, as the slow path's source_check() and check_routers() do.
#include "dataplane/burst/fabric_sources.h"
#include "dataplane/fast_path/vector/steps.h"

namespace posthaste::dataplane::POSTHASTE_WIDTH {

namespace {

// The frames whose ingress port, and the frames whose source addresses, match their sender's
// registration.
struct Agreement {
    LaneMask port;
    LaneMask addresses;
};

// Returns the frames whose source id is nil or kRouterId, which no agent can register.
POSTHASTE_VECTOR_INLINE LaneMask with_reserved_id(const FastBurst& fast, LaneMask lanes) noexcept {
    static constexpr routing::AgentId kNil{};
    LaneMask reserved;
    for (const Group group : Groups(lanes)) {
        const auto id = group.at(fast.burst.message) + offsetof(routing::WireHeader, source);
        reserved |= group.lanes(are_equal(id, SamePlace{kNil.bytes.data()}) |
                                are_equal(id, SamePlace{routing::kRouterId.bytes.data()}));
    }
    return reserved;
}

// Returns the frames, among those still on the fast path, whose source IP address is not a known
// router's. Equal addresses are looked up once, since most bursts come from few routers.
POSTHASTE_VECTOR LaneMask from_strangers(const FastBurst& fast,
                                         const FabricSources& routers) noexcept {
    LaneMask strangers;
    LaneMask ipv4 = fast.open - fast.ipv6;
    for (unsigned round = 0; ipv4.any(); ++round) {
        const std::uint32_t address = fast.source_ipv4[*ipv4.begin()];
        LaneMask same = LaneMask::of(*ipv4.begin());
        for (const Group group : Groups(round < 4 ? ipv4 - same : LaneMask())) {
            same |= group.lanes(group[fast.source_ipv4] == address) & ipv4;
        }
        strangers |= routers.has(FabricSources::key_of_ipv4(address)) ? LaneMask() : same;
        ipv4 = ipv4 - same;
    }
    const std::uint8_t* known = nullptr;
    for (const unsigned lane : (fast.open & fast.ipv6)) {
        const std::uint8_t* const address =
            fast.burst.message[lane] - kIpv6Before + outer::kIpv6Source;
        if ((known != nullptr && std::memcmp(known, address, 16) == 0) ||
            routers.has(routers.key_of_ipv6(address))) {
            known = address;
        } else {
            strangers.set(lane);
        }
    }
    return strangers;
}

// Compares each frame's port and source addresses with its sender's registered Endpoint. For
// senders whose addresses do not fit into a NextHop.
POSTHASTE_VECTOR Agreement compare_hosts(const FastBurst& fast, LaneMask lanes) noexcept {
    Endpoints hosts;
    find_hosts(fast.tables.fib, fast.senders, lanes, lanes, hosts);
    LaneMask same_port;
    LaneMask same_ip;
    LaneMask same_mac;
    LaneMask with_adjacency;
    for (const Group group : Groups(lanes)) {
        const EndpointFields host = fields_of(group.at(hosts));
        if (group.bits(fast.ipv6) != 0) {
            const auto source = group.at(fast.burst.message) - kIpv6Before + outer::kIpv6Source;
            same_ip |= group.lanes((host.family == std::uint32_t(routing::Family::ipv6)) &
                                   are_equal(group.at(hosts), source)) &
                       fast.ipv6;
        }
        if (group.bits(fast.ipv6) != Group::kAll) {
            same_ip |= group.lanes((host.family == std::uint32_t(routing::Family::ipv4)) &
                                   (gather(group.at(hosts)).a == group[fast.source_ipv4])) -
                       fast.ipv6;
        }
        same_port |= group.lanes(host.port == std::uint32_t{fast.burst.ingress});
        same_mac |= group.lanes((host.mac == group[fast.source_mac]) &
                                (host.mac_end == group[fast.source_mac_end]));
        with_adjacency |= group.lanes(host.adjacency != std::uint32_t{routing::kNoAdjacency});
    }
    same_mac = same_mac - with_adjacency;
    for (const unsigned lane : with_adjacency) {
        const routing::Mac* const known = fast.forwarding.mac_of(*hosts[lane]);
        if (known == nullptr || outer::same_mac(fast.start[lane] + outer::kMacSource, *known)) {
            same_mac.set(lane);
        }
    }
    return {same_port & lanes, same_ip & same_mac & lanes};
}

}  // namespace

// A heartbeat's port and source addresses are all checked, whatever the port's source_check is.
POSTHASTE_VECTOR void check_senders(FastBurst& fast) noexcept {
    using routing::NextHop;
    if (fast.port.role == Role::fabric && fast.forwarding.fabric_sources != nullptr) {
        fast.leave(from_strangers(fast, *fast.forwarding.fabric_sources), SlowReason::sender);
    }
    const Routes& routes = fast.senders;
    const LaneMask lanes = fast.checks_sources() ? fast.open : fast.open & fast.heartbeats;
    const LaneMask found = lanes & routes.found;
    const std::uint32_t port = fast.burst.ingress <= NextHop::kPortMax ? fast.burst.ingress : ~0U;
    Agreement same;
    LaneMask hosts;
    for (const Group group : Groups(found)) {
        same.port |= group.lanes(group[routes.where] == port);
        hosts |= group.lanes(group[routes.where] == NextHop::kHost);
        if (group.bits(fast.ipv6) != Group::kAll) {
            same.addresses |=
                group.lanes((group[routes.hop[0]] == group[fast.source_ipv4]) &
                            (group[routes.hop[1]] == group[fast.source_mac]) &
                            ((group[routes.hop[2]] & 0xffff) == group[fast.source_mac_end]));
        }
    }
    same.addresses = same.addresses - fast.ipv6 - hosts;
    if ((hosts & found).any()) {
        const Agreement of_hosts = compare_hosts(fast, hosts & found);
        same = {same.port | of_hosts.port, same.addresses | of_hosts.addresses};
    }
    const LaneMask strict = fast.port.source_check == SourceCheck::port ? fast.heartbeats : lanes;
    fast.leave((lanes - (found & same.port)) | (strict - same.addresses) |
                   with_reserved_id(fast, fast.open - lanes),
               SlowReason::sender);
}

}  // namespace posthaste::dataplane::POSTHASTE_WIDTH
