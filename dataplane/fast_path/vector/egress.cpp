// SPDX-License-Identifier: BSD-3-Clause
// Rewrites the headers of messages for their next hops, in the cases where the resolve() and
// rewrite() stages would do nothing more. Each frame has its own header template, so the frames of
// one SIMD vector may leave by different ports.
#include <bit>
#include "dataplane/fast_path/policies.h"

#include "dataplane/fast_path/vector/steps.h"

namespace posthaste::dataplane::POSTHASTE_WIDTH {

namespace {

using routing::Family;
using routing::HeaderTemplate;
using routing::NextHop;

class Egress {
  public:
    Egress(FastBurst& fast, LaneMask lanes) noexcept
        : fast_(fast),
          burst_(fast.burst),
          forwarding_(fast.forwarding),
          routes_(fast.destinations),
          templates_(reinterpret_cast<const std::uint8_t*>(forwarding_.templates.data())),
          lanes_(lanes) {}

    POSTHASTE_VECTOR_INLINE LaneMask run() noexcept {
        read_next_hops();
        if (with_endpoint_.any()) {
            read_endpoints();
        }
        choose_templates();
        if (const LaneMask ipv4 = open() - ipv6_; ipv4.any()) {
            write<Family::ipv4>(ipv4);
        }
        if (const LaneMask ipv6 = open() & ipv6_; ipv6.any()) {
            write<Family::ipv6>(ipv6);
        }
        for (const unsigned lane : (detours_ & open())) {
            routing::mark_for_detour(burst_.message[lane], detour_[lane]);
        }
        fast_.to_routers |= remote_ & open();
        return open();
    }

  private:
    [[nodiscard]] LaneMask open() const noexcept { return lanes_ & fast_.open; }

    [[gnu::cold]] void refuse(unsigned lane, SlowReason why) noexcept {
        fast_.leave(LaneMask::of(lane), why);
    }

    [[nodiscard]] POSTHASTE_VECTOR_INLINE FourWords
    template_fields(Group group, std::size_t offset) const noexcept {
        const std::uint8_t* const first = templates_ + offset;
        if (kLanes > 1 && !other_template_.any()) {
            return broadcast(first + template_at_[*lanes_.begin()]);
        }
        return gather([&](unsigned lane) { return first + template_at_[group.first + lane]; });
    }

    POSTHASTE_VECTOR_INLINE void read_next_hops() noexcept {
        for (const Group group : Groups(lanes_)) {
            const Words where = group[routes_.where];
            with_endpoint_ |= group.lanes(is_above(where, each(NextHop::kPortMax)));
            group[ipv4_] = group[routes_.hop[0]];
            group[mac_] = group[routes_.hop[1]];
            group[mac_end_udp_port_] = group[routes_.hop[2]];
            group[port_] = where;
            group[source_] = Words{};
        }
        with_endpoint_ = with_endpoint_ & lanes_;
    }

    POSTHASTE_VECTOR_INLINE void find_paths() noexcept {
        const routing::RouterMask& routers = fast_.tables.fib.routers();
        const std::span paths(forwarding_.prepared_paths);
        const std::uint32_t now_ms = burst_.now_ms;
        for (const unsigned lane : remote_) {
            const NextHop hop = routes_.next_hop(lane);
            if (hop.adjacency() >= paths.size() || !hop.fresh(now_ms) || routers.out(hop.router()))
                [[unlikely]] {
                refuse(lane, SlowReason::destination);
                continue;
            }
            const PreparedPath* path = &paths[hop.adjacency()];
            if (path->is_spread) {
                path = &paths[forwarding_.path_for(hop.adjacency(), fast_.header(lane))];
            }
            endpoints_[lane] = &path->endpoint;
            if (fast_.bytes[lane] > path->bytes_max) [[unlikely]] {
                refuse(lane, path->is_resolved ? SlowReason::egress : SlowReason::destination);
            } else if (path->detour != routing::kNoDetour) [[unlikely]] {
                detours_.set(lane);
                detour_[lane] = path->detour;
            }
        }
    }

    // Reads the destination addresses of lanes whose NextHop only refers to a host or a router, and
    // does not contain the addresses itself.
    POSTHASTE_VECTOR void read_endpoints() noexcept {
        LaneMask hosts;
        for (const Group group : Groups(with_endpoint_)) {
            hosts |= group.lanes(group[routes_.where] == NextHop::kHost) & lanes_;
            remote_ |= group.lanes(group[routes_.where] == NextHop::kRemote) & lanes_;
        }
        remote_ = fast_.port.role == Role::edge ? remote_ : LaneMask();
        fast_.leave(with_endpoint_ - hosts - remote_, SlowReason::destination);
        find_hosts(fast_.tables.fib, routes_, with_endpoint_, hosts, endpoints_);
        find_paths();
        LaneMask with_adjacency;
        for (const Group group : Groups(with_endpoint_)) {
            const EndpointFields to = fields_of(group.at(endpoints_));
            const Flags counts = group.flags(with_endpoint_);
            const Flags is_ipv6 = to.family == std::uint32_t(Family::ipv6);
            const Words inlined = group[mac_end_udp_port_];
            const Words udp_port = group.flags(hosts) ? inlined >> 16 : first_be16(to.udp_port);
            group[ipv4_] = counts ? gather(group.at(endpoints_)).a : group[ipv4_];
            group[mac_] = counts ? to.mac : group[mac_];
            group[mac_end_udp_port_] = counts ? to.mac_end | udp_port << 16 : inlined;
            group[port_] = counts ? to.port : group[port_];
            group[source_] = is_ipv6 ? to.source + kTemplatesOfFamily : to.source;
            ipv6_ |= group.lanes(is_ipv6);
            with_adjacency |= group.lanes(to.adjacency != std::uint32_t{routing::kNoAdjacency});
            // IPv6 requires a UDP checksum. If the frame has none, the slow path computes it.
            fast_.leave(group.lanes(is_ipv6 & (group[fast_.udp_length_checksum] >> 16 == 0)),
                        SlowReason::headers);
        }
        for (const unsigned lane : with_adjacency) {
            const Adjacency* const via = forwarding_.resolved(endpoints_[lane]->adjacency);
            if (via == nullptr) {
                refuse(lane, SlowReason::destination);
                continue;
            }
            std::memcpy(&mac_[lane], &via->mac.bytes[0], 4);
            std::memcpy(&mac_end_udp_port_[lane], &via->mac.bytes[4], 2);
            port_[lane] = via->port;
        }
    }

    POSTHASTE_VECTOR_INLINE void choose_templates() noexcept {
        std::uint64_t ports = forwarding_.up_ports & fast_.ports_with_room;
        if (fast_.port.role == Role::fabric) {
            // Frames from the fabric leave only by edge ports here. They already have the `relayed`
            // flag, which a fabric port's header template would add to the checksum a second time.
            ports &= forwarding_.edge_ports;
        }
        const PreparedPort& ingress = forwarding_.prepared[burst_.ingress];
        LaneMask usable;
        LaneMask too_long;
        LaneMask same_link;
        for (const Group group : Groups(lanes_)) {
            const Words port = group[port_];
            const Words bit = each(static_cast<std::uint32_t>(ports)) >> (port & 31);
            const Flags is_open = ((bit & 1) | (port & ~31U)) == 1;
            const Words number = port * kTemplatesOfPort + group[source_];
            group[template_at_] =
                is_open ? number * std::uint32_t{sizeof(HeaderTemplate)} : Words{};
            other_template_ |=
                group.lanes(group[template_at_] != template_at_[*lanes_.begin()]) & lanes_;
            const FourWords limits = template_fields(group, offsetof(HeaderTemplate, bytes_max));
            usable |= group.lanes(is_open);
            too_long |= group.lanes(is_above(group[fast_.bytes], limits.a));
            same_link |= group.lanes(limits.b == ingress.link_bytes());
        }
        fast_.leave(lanes_ - usable, SlowReason::egress);
        for (const unsigned lane : (too_long & open())) {
            choose_by_address(lane);
        }
        if (forwarding_.egress_policy_ports != 0) [[unlikely]] {
            scan_egress(fast_, open(), port_);
        }
        const LaneMask other_family = (ipv6_ - fast_.ipv6) | (fast_.ipv6 - ipv6_);
        for (const unsigned lane : open() - (same_link - other_family)) {
            move_start(lane);
        }
    }

    // Selects the header template and size limit by destination address. Called for a message that
    // exceeds the smallest size limit on its egress port, or whose template has no source address.
    void choose_by_address(unsigned lane) noexcept {
        routing::IpAddress ip{.family = Family::ipv4};
        outer::store(ip.bytes.data(), ipv4_[lane]);
        ip = ipv6_.has(lane) ? endpoints_[lane]->ip : ip;
        const auto port = static_cast<std::uint16_t>(port_[lane]);
        const auto source = static_cast<std::uint8_t>(source_[lane] % kTemplatesOfFamily);
        const std::uint32_t number =
            template_number(port, ip.family, source_for(forwarding_.ports[port].rules, ip, source));
        template_at_[lane] = number * std::uint32_t{sizeof(HeaderTemplate)};
        other_template_.set(lane);
        if (forwarding_.templates[number].bytes_max == 0 ||
            fast_.bytes[lane] > forwarding_.bytes_max_to(port, ip)) {
            refuse(lane, SlowReason::egress);
        }
    }

    // Adjusts the start of the mbuf's data to the length of the new Ethernet, IP and UDP headers.
    POSTHASTE_VECTOR_INLINE void move_start(unsigned lane) noexcept {
        rte_mbuf& buffer = *burst_.frame[lane];
        const std::ptrdiff_t before = forwarding_.prepared[port_[lane]].link_bytes() +
                                      (ipv6_.has(lane) ? kIpv6Before : kIpv4Before);
        const std::ptrdiff_t room =
            burst_.message[lane] - static_cast<std::uint8_t*>(buffer.buf_addr);
        if (room < before) [[unlikely]] {
            return refuse(lane, SlowReason::egress);
        }
        fast_.start[lane] = burst_.message[lane] - before;
        buffer.data_off = static_cast<std::uint16_t>(room - before);
        buffer.pkt_len = buffer.data_len = static_cast<std::uint16_t>(fast_.bytes[lane] + before);
    }

    template <Family kFamily>
    POSTHASTE_VECTOR void write(LaneMask lanes) noexcept {
        // Dummy write target for the elements of a SIMD vector whose frames are not in `lanes`.
        std::array<std::uint8_t, 80> spare;
        alignas(64) std::array<std::uint8_t*, kBurstMax> some_starts;
        alignas(64) std::array<std::uint8_t*, kBurstMax> some_messages;
        const auto nowhere = reinterpret_cast<std::uintptr_t>(spare.data());
        const unsigned end = end_of_groups(lanes);
        const bool has_gaps = kLanes > 1 && lanes != LaneMask::first(end);
        for (std::size_t lane = 0; has_gaps && lane < end; lane += kPointers) {
            const auto bits = static_cast<std::uint32_t>(lanes.bits() >> lane);
            store_pointers(&some_starts[lane],
                           select(bits, load_pointers(&fast_.start[lane]), nowhere));
            store_pointers(&some_messages[lane],
                           select(bits, load_pointers(&burst_.message[lane]), nowhere + 64));
        }
        const auto& starts = has_gaps ? some_starts : fast_.start;
        const auto& messages = has_gaps ? some_messages : burst_.message;
        for (const Group group : Groups(lanes)) {
            write_group<kFamily>(group, group.at(starts), {group.copy(messages).data()});
            store_shorts(&burst_.egress[group.first], group[port_], group.flags(lanes));
        }
    }

    // Writes the Ethernet, IP and UDP headers of one SIMD group of frames; some writes overlap
    // earlier ones. The UDP checksum is updated incrementally (RFC 1624, equation 3).
    template <Family kFamily>
    POSTHASTE_VECTOR_INLINE void write_group(Group group,
                                             Places<std::uint8_t> start,
                                             Places<std::uint8_t> message) noexcept {
        constexpr bool kIpv4 = kFamily == Family::ipv4;
        const auto [port_mac, mac_rest, vlan_tag, flags_change] =
            template_fields(group, offsetof(HeaderTemplate, udp_source));
        const FourWords own = template_fields(group, offsetof(HeaderTemplate, ip));
        const FourWords header = gather(message - kUdpLengthBefore);
        const Words udp = group[fast_.udp_length_checksum];
        const Words old_ports = group[fast_.udp_ports];
        const Words ports = ((port_mac << 16 == 0 ? old_ports : port_mac) & 0xffff) |
                            (group[mac_end_udp_port_] & 0xffff0000);
        Words sum = (udp >> 16) + (flags_change >> 16) + group[fast_.address_sum] +
                    halves(old_ports) + halves(~ports);
        const Words type = each(
            std::byteswap<std::uint32_t>(kIpv4 ? outer::kEthertypeIpv4 : outer::kEthertypeIpv6));
        Words first;  // first word of the IP header
        if constexpr (kIpv4) {
            const Words to = group[ipv4_];
            first = 0x45 | group[fast_.traffic_class] << 8 |
                    first_be16(group[fast_.bytes] + std::uint32_t{kIpv4Before}) << 16;
            const Words checksum = ~fold(own.a + halves(first) + halves(to)) << 16;
            sum += halves(~to);
            scatter(message - kIpv4Before - 8, {type, type, first, own.b});
            scatter(message - kIpv4Before + 8, {own.c | checksum, own.d, to, ports});
        } else {
            constexpr std::uint32_t kUdpAndHops =
                outer::kProtocolUdp << 16 | std::uint32_t{routing::kOuterHopLimit} << 24;
            const FourWords to = gather(group.at(endpoints_));
            first = first_be16(0x6000 | group[fast_.traffic_class] << 4);
            sum += 8 * 0xffff - halves(to);
            scatter(message - kIpv6Before - 8, {type, type, first, (udp & 0xffff) | kUdpAndHops});
            scatter(message - kIpv6Before + outer::kIpv6Source, own);
            scatter(message - kIpv6Before + outer::kIpv6Destination, to);
            scatter(message - outer::kUdpBytes, {ports, ports, ports, ports});
        }
        scatter(message - kUdpLengthBefore,
                {udp >> 16 == 0 ? udp : (udp & 0xffff) | fold(sum) << 16,
                 header.b,
                 header.c - 0x1000000,  // decrements the hop limit
                 header.d | (flags_change & 0xffff)});
        scatter(start,
                {group[mac_],
                 (group[mac_end_udp_port_] & 0xffff) | (port_mac & 0xffff0000),
                 mac_rest,
                 vlan_tag == 0 ? type >> 16 | first << 16 : vlan_tag});
    }

    FastBurst& fast_;
    Burst& burst_;
    const ForwardingState& forwarding_;
    const Routes& routes_;
    const std::uint8_t* templates_;
    const LaneMask lanes_;
    LaneMask with_endpoint_;  // frames whose NextHop only refers to the destination addresses
    LaneMask remote_;
    LaneMask detours_;
    LaneMask other_template_;  // frames with another header template than the first frame
    LaneMask ipv6_;            // frames that leave over IPv6

    // Each frame's destination addresses, in network byte order, and its egress port.
    Column ipv4_;
    Column mac_;
    Column mac_end_udp_port_;
    Column port_;
    Column source_;       // index of the header template among those of the egress port
    Column template_at_;  // byte offset of the template from templates_
    Endpoints endpoints_;
    std::array<std::uint16_t, kBurstMax> detour_;
};

}  // namespace

POSTHASTE_VECTOR LaneMask rewrite(FastBurst& fast, LaneMask lanes) noexcept {
    return Egress(fast, lanes).run();
}

}  // namespace posthaste::dataplane::POSTHASTE_WIDTH
