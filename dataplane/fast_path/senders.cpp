// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/fast_path/senders.h"

#include <bit>

#include "dataplane/stages/tag_check.h"

namespace posthaste::dataplane {

namespace {

// Checks the senders of the frames of one family.
template <routing::Family kFamily>
class SenderCheck {
  public:
    explicit SenderCheck(FastBurst& fast) noexcept
        : fast_(fast),
          messages_(fast.burst.message.data()),
          frame_before_(kOuter + (fast.port.rules.vlan != 0 ? routing::outer::kTagBytes : 0)),
          ingress_(fast.burst.ingress),
          inlined_port_(ingress_ <= routing::NextHop::kPortMax ? ingress_ : ~0U) {}

    // `lanes`: all of this family that check_headers() has looked at. Returns those that fail.
    POSTHASTE_IN_LOOP LaneMask run(LaneMask lanes) const noexcept {
        const SourceCheck check =
            fast_.port.role == Role::edge ? fast_.port.source_check : SourceCheck::off;
        const LaneMask runs = fast_.runs & lanes;
        LaneMask failed;
        if (check == SourceCheck::off) {
            for (const unsigned lane : runs) {
                if (!is_from_host(lane) || !is_agent(lane)) [[unlikely]] {
                    failed |= run_of(lane, runs);
                }
            }
        } else {
            const LaneMask strangers = not_registered(runs, check != SourceCheck::port);
            for (const unsigned lane : strangers) {
                failed |= run_of(lane, runs);
            }
            fast_.ids_found += (runs - strangers).count();
        }
        // Heartbeats are checked strictly on every port.
        const LaneMask heartbeats = fast_.heartbeats & lanes;
        if (heartbeats.any() && (check == SourceCheck::off || check == SourceCheck::port)) {
            const HomeLines lines(fast_.index);
            for (const unsigned lane : heartbeats) {
                fast_.sender_line[lane] =
                    lines.fetch(routing::load_128(&fast_.header(lane).source));
            }
            fast_.runs |= heartbeats;
            failed |= not_registered(heartbeats, true);
        }
        return failed & lanes;
    }

  private:
    static constexpr std::uint32_t kOuter = routing::outer_bytes(kFamily, false);

    // From a lane up to the next run.
    [[nodiscard]] static LaneMask run_of(unsigned lane, LaneMask runs) noexcept {
        return LaneMask::range(
            lane, 1U + static_cast<unsigned>(std::countr_zero(runs.bits() >> lane >> 1)));
    }

    [[nodiscard]] const std::uint8_t* ip_header(unsigned lane) const noexcept {
        return messages_[lane] - kOuter + routing::outer::kEthernetBytes;
    }

    [[nodiscard]] bool is_from_host(unsigned lane) const noexcept {
        namespace outer = routing::outer;
        const bool is_host = kFamily == routing::Family::ipv4
                                 ? outer::is_ipv4_host(ip_header(lane) + outer::kIpv4Source)
                                 : outer::is_ipv6_host(ip_header(lane) + outer::kIpv6Source);
        return is_host || fast_.port.rules.on_socket;
    }

    // Not needed for a registered sender: nobody can register these ids.
    [[nodiscard]] bool is_agent(unsigned lane) const noexcept {
        const __m128i id = routing::load_128(&fast_.header(lane).source);
        return _mm_testz_si128(id, id) == 0 &&
               !routing::same_128(id, routing::load_128(&routing::kRouterId));
    }

    // The lanes whose sender is not registered at this port or, if `strict`, at other addresses.
    [[nodiscard, gnu::noinline]] POSTHASTE_AVX2_AES LaneMask
    not_registered(LaneMask lanes, bool strict) const noexcept {
        const SenderCheck self = *this;  // in registers
        const LaneMask with_tags = fast_.with_tags();
        const bool has_rules = fast_.forwarding.access != nullptr;
        const LaneMask with_more = has_rules ? lanes : with_tags;
        const std::uint16_t* const tenants = fast_.tables.fib.tenants();
        LaneMask elsewhere;
        const auto source = [&self](unsigned lane) -> const routing::AgentId& {
            return reinterpret_cast<const routing::WireHeader*>(self.messages_[lane])->source;
        };
        const auto check = [&](unsigned lane,
                               const routing::RouteLine::Copy& route) POSTHASTE_LAMBDA {
            self.fast_.sender_entry[lane] = route.number();
            if (with_more.has(lane)) {
                if (with_tags.has(lane)) {
                    routing::prefetch_line(&self.fast_.tables.fib.slot_of_entry(route.number()));
                }
                if (has_rules) {
                    routing::prefetch_line(tenants + route.number());
                }
            }
            if (!self.is_from_host(lane) || !self.comes_by(lane, route, strict)) [[unlikely]] {
                elsewhere.set(lane);
            }
        };
        const LaneMask unknown = for_each_route(lanes, fast_.sender_line, source, check);
        return unknown | elsewhere;
    }

    [[nodiscard]] POSTHASTE_IN_LOOP bool comes_by(unsigned lane,
                                                  const routing::RouteLine::Copy& route,
                                                  bool strict) const noexcept {
        namespace outer = routing::outer;
        const std::uint8_t* const mac = messages_[lane] - frame_before_ + outer::kMacSource;
        if (route.where() == inlined_port_) [[likely]] {
            // The IPv4 and the MAC address, as a next hop has them.
            const __m128i seen =
                _mm_insert_epi32(routing::load_128(mac - 4),
                                 outer::load<int>(ip_header(lane) + outer::kIpv4Source),
                                 0);
            return (kFamily == routing::Family::ipv4 &&
                    _mm_testz_si128(_mm_xor_si128(seen, route.addresses),
                                    _mm_set_epi64x(0xffff, -1)) != 0) ||
                   !strict;
        }
        if (route.where() != routing::NextHop::kHost) {
            return false;
        }
        const routing::Endpoint& host = fast_.tables.fib.host_of(route.hop(), route.number());
        const routing::Mac* const known = fast_.forwarding.mac_of(host);
        return host.port == ingress_ &&
               (!strict || (outer::has_source(ip_header(lane), kFamily, host.ip) &&
                            (known == nullptr || outer::same_mac(mac, *known))));
    }

    FastBurst& fast_;
    std::uint8_t* const* messages_;
    std::uint32_t frame_before_;  // bytes before the message header
    std::uint32_t ingress_;
    std::uint32_t inlined_port_;  // NextHop::where() of the port, if it has one
};

}  // namespace

POSTHASTE_AVX2_AES void check_senders(FastBurst& fast) noexcept {
    LaneMask failed;
    if (const LaneMask ipv4 = fast.burst.live - fast.ipv6; ipv4.any()) {
        failed = SenderCheck<routing::Family::ipv4>(fast).run(ipv4);
    }
    if (fast.ipv6.any()) {
        failed |= SenderCheck<routing::Family::ipv6>(fast).run(fast.ipv6);
    }
    fast.leave(failed & fast.open, SlowReason::sender);
}

// Each loop prefetches what the next one reads.
POSTHASTE_AVX2_AES void verify_tags(FastBurst& fast,
                                    LaneMask lanes,
                                    routing::TagBatch& batch) noexcept {
    const Burst& burst = fast.burst;
    const routing::Fib& fib = fast.tables.fib;
    const routing::SessionKeys& keys = fib.session_keys();
    for (const unsigned lane : lanes - fast.runs) {
        fast.sender_entry[lane] = fast.sender_entry[fast.run_before(lane)];
    }
    for (const unsigned lane : lanes) {
        fast.sender_slot[lane] = fib.slot_of_entry(fast.sender_entry[lane]);
        keys.prefetch(fast.sender_slot[lane]);
    }
    LaneMask untagged;
    LaneMask tagged;
    for (const unsigned lane : lanes) {
        const routing::SessionKey key = keys.get(fast.sender_slot[lane]);
        const TagDemand demand = tag_demand(fast.header(lane), key, fast.port.wants_keys);
        if (demand == TagDemand::verify) [[likely]] {
            if (fast.heartbeats.has(lane) && has_new_udp_port(burst.message[lane], key))
                [[unlikely]] {
                continue;
            }
            batch.set(lane, {key.bytes, burst.message[lane], fast.bytes[lane]});
            tagged.set(lane);
        } else if (demand == TagDemand::none) {
            untagged.set(lane);
        }
    }
    for (const unsigned lane : (lanes & fast.heartbeats)) {
        fib.prefetch_lease(fast.sender_slot[lane]);
    }
    fast.leave(lanes - untagged - LaneMask(batch.verify(tagged.bits())), SlowReason::sender);
}

}  // namespace posthaste::dataplane
