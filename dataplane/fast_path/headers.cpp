// SPDX-License-Identifier: BSD-3-Clause
// One loop checks a frame and prefetches its routes. With a loop of prefetches alone, the CPU would
// wait for its few line fill buffers, and do nothing else meanwhile.
#include "dataplane/fast_path/headers.h"

#include <bit>

#include "dataplane/fast_path/checksums.h"
#include "dataplane/stages/segments.h"
#include "routing/frame/reading.h"

namespace posthaste::dataplane {

namespace {

namespace outer = routing::outer;
using outer::load;
using outer::load_be16;
using routing::Family;
using routing::kHeaderBytesMin;
using routing::load_128;
using routing::load_256;
using routing::WireHeader;

// Bytes 2 to 5 of each message header: version and length, type, performative, addressing.
using Kinds = std::array<std::uint32_t, kBurstMax>;

constexpr std::uint32_t kind_of(routing::Type type, routing::Addressing addressing) noexcept {
    return static_cast<std::uint32_t>(type) << 8 | static_cast<std::uint32_t>(addressing) << 24;
}

// The source MAC address and the start of the source IP address, in the first vector of a pattern.
constexpr std::array<std::uint8_t, 32> source_bytes(bool tagged, Family family) noexcept {
    std::array<std::uint8_t, 32> mask{};
    const std::uint32_t mac = outer::kMacSource - (tagged ? outer::kTagBytes : 0);
    const std::uint32_t ip =
        outer::kEthernetBytes + (family == Family::ipv4 ? outer::kIpv4Source : outer::kIpv6Source);
    for (std::uint32_t at = 0; at < mask.size(); ++at) {
        const bool in_ip = at >= ip && (family == Family::ipv6 || at < ip + 4);
        mask[at] = (at >= mac && at < mac + 6) || in_ip ? 0xff : 0;
    }
    return mask;
}

// Checks the frames of one family. kByPattern: the port's pattern has_addresses().
template <Family kFamily, bool kByPattern>
class HeaderCheck {
  public:
    static constexpr bool kIpv4 = kFamily == Family::ipv4;
    static constexpr std::uint32_t kOuter = routing::outer_bytes(kFamily, false);

    explicit HeaderCheck(const FastBurst& fast) noexcept
        : rules_(fast.port.rules),
          port_(fast.forwarding.prepared[fast.burst.ingress]),
          pattern_(kIpv4 ? port_.ipv4_pattern : port_.ipv6_pattern),
          tag_(rules_.vlan != 0 ? outer::kTagBytes : 0),
          verifies_(rules_.verify_checksum) {}

    // Returns the lanes that it accepts.
    POSTHASTE_IN_LOOP LaneMask run(FastBurst& fast, LaneMask lanes, Kinds& kinds) const noexcept {
        static constexpr std::array kSource = {source_bytes(false, kFamily),
                                               source_bytes(true, kFamily)};
        const __m256i source_mask = load_256(kSource[tag() != 0 ? 1 : 0].data());
        const bool finds_senders =
            fast.port.role == Role::edge && fast.port.source_check != SourceCheck::off;
        const HomeLines lines(fast.index);
        Burst& burst = fast.burst;
        LaneMask refused;
        LaneMask runs;
        __m256i last_host = _mm256_set1_epi8(-1);  // no host: a group address
        __m128i last_sender = _mm_setzero_si128();
        std::uint64_t last_ipv6_end = 0;
        for (const unsigned lane : lanes) {
            const rte_mbuf& buffer = *burst.frame[lane];
            std::uint8_t* const message = bytes_of(burst.frame[lane]) + tag() + kOuter;
            const std::uint32_t bytes = buffer.data_len - tag() - kOuter;
            const __m256i host = load_256(message - kOuter);
            const __m128i destination = load_128(message + offsetof(WireHeader, destination));
            const __m128i sender = load_128(message + offsetof(WireHeader, source));
            if (!matches(host, message) || buffer.nb_segs != 1 || !has_lengths(message, bytes) ||
                routing::same_128(destination, sender) || !sums_hold(buffer, message, bytes))
                [[unlikely]] {
                refused.set(lane);
                continue;
            }
            fast.destination_line[lane] = lines.fetch(destination);
            burst.message[lane] = message;
            burst.performative[lane] = message[offsetof(WireHeader, performative)];
            fast.bytes[lane] = static_cast<std::uint16_t>(bytes);
            kinds[lane] = load<std::uint32_t>(message + offsetof(WireHeader, version_length));
            const std::uint64_t ipv6_end = kIpv4 ? 0 : load<std::uint64_t>(message - 32);
            if (!routing::same_128(sender, last_sender) || ipv6_end != last_ipv6_end ||
                _mm256_testz_si256(_mm256_xor_si256(host, last_host), source_mask) == 0) {
                runs.set(lane);
                last_sender = sender;
                last_host = host;
                last_ipv6_end = ipv6_end;
                if (finds_senders) {
                    fast.sender_line[lane] = lines.fetch(sender);
                }
            }
        }
        fast.runs |= runs;
        return lanes - refused;
    }

  private:
    [[nodiscard]] std::uint32_t tag() const noexcept { return kByPattern ? 0 : tag_; }

    [[nodiscard]] POSTHASTE_IN_LOOP bool matches(__m256i first,
                                                 const std::uint8_t* message) const noexcept {
        constexpr std::size_t kSecond = routing::HeaderPattern::kVectorBytes;
        const __m256i second = load_256(message - routing::HeaderPattern::kSecondBefore);
        const __m256i wrong = _mm256_or_si256(
            _mm256_xor_si256(_mm256_and_si256(first, load_256(pattern_.mask())),
                             load_256(pattern_.expected())),
            _mm256_xor_si256(_mm256_and_si256(second, load_256(pattern_.mask() + kSecond)),
                             load_256(pattern_.expected() + kSecond)));
        return _mm256_testz_si256(wrong, wrong) != 0 &&
               message[offsetof(WireHeader, hop_limit)] != 0 &&
               (kByPattern || is_for_port(message));
    }

    [[nodiscard]] POSTHASTE_IN_LOOP bool is_for_port(const std::uint8_t* message) const noexcept {
        const std::uint64_t mac = load<std::uint64_t>(message - kOuter - tag()) << 16 >> 16;
        if (((mac == port_.accepted_macs[0]) | (mac == port_.accepted_macs[1])) == 0) {
            return false;
        }
        const std::uint8_t* const ip = message - kOuter + outer::kEthernetBytes;
        if constexpr (kIpv4) {
            const __m256i same =
                _mm256_cmpeq_epi32(_mm256_set1_epi32(load<int>(ip + outer::kIpv4Destination)),
                                   load_256(port_.accepted_ipv4.data()));
            return _mm256_movemask_epi8(same) != 0;
        } else {
            return routing::is_port_ipv6(rules_, ip + outer::kIpv6Destination);
        }
    }

    // Whether the IP, UDP and message headers all say that the message has these bytes. The length
    // of the message header itself is checked in sort_by_kind().
    [[nodiscard]] static bool has_lengths(const std::uint8_t* message,
                                          std::uint32_t bytes) noexcept {
        const std::uint8_t* const ip = message - kOuter + outer::kEthernetBytes;
        const std::uint32_t udp = bytes + outer::kUdpBytes;
        const std::uint32_t header = (message[offsetof(WireHeader, version_length)] & 0x0fU) * 16;
        return load_be16(message + offsetof(WireHeader, payload_length)) + header == bytes &&
               load_be16(message - outer::kUdpBytes + outer::kUdpLength) == udp &&
               (kIpv4 ? load_be16(ip + 2) == udp + outer::kIpv4Bytes : load_be16(ip + 4) == udp);
    }

    // Of the pseudo header, but for the last eight bytes of the addresses.
    [[nodiscard]] static std::uint64_t pseudo_start(const std::uint8_t* message) noexcept {
        std::uint64_t sum = load<std::uint16_t>(message - outer::kUdpBytes + outer::kUdpLength) +
                            (std::uint64_t{outer::kProtocolUdp} << 8);
        if constexpr (!kIpv4) {
            sum +=
                outer::halves(outer::add_words(outer::add_words(load<std::uint64_t>(message - 40),
                                                                load<std::uint64_t>(message - 32)),
                                               load<std::uint64_t>(message - 24)));
        }
        return sum;
    }

    [[nodiscard]] bool is_partial(const std::uint8_t* message) const noexcept {
        return rules_.partial_checksums &&
               outer::fold(pseudo_start(message) +
                           outer::halves(load<std::uint64_t>(message - 16))) ==
                   load<std::uint16_t>(message - 2);
    }

    [[nodiscard]] POSTHASTE_IN_LOOP bool sums_hold(const rte_mbuf& buffer,
                                                   std::uint8_t* message,
                                                   std::uint32_t bytes) const noexcept {
        if (kIpv4 && !sums_up(ipv4_header_sum(message - kOuter + outer::kEthernetBytes)))
            [[unlikely]] {
            return false;
        }
        const auto checksum = load<std::uint16_t>(message - 2);
        if (checksum == 0) [[unlikely]] {
            return kIpv4;
        }
        if ((buffer.ol_flags & RTE_MBUF_F_RX_L4_CKSUM_MASK) != 0 || !verifies_) {
            const routing::ChecksumHint hint = hint_of(buffer);
            if (hint != routing::ChecksumHint::unknown) {
                return hint == routing::ChecksumHint::good || !verifies_;
            }
            if (!verifies_ && !is_partial(message)) {
                return true;
            }
        }
        std::uint64_t sum = pseudo_start(message);
        if (bytes > kHeaderBytesMin) {
            sum += payload_sum(message + kHeaderBytesMin, bytes - kHeaderBytesMin);
        }
        sum = add_headers(message, sum);
        if (sums_up(sum)) [[likely]] {
            return true;
        }
        if (!is_partial(message) || bytes < kHeaderBytesMin) {
            return false;
        }
        // The partial checksum was summed as well, and is taken out again.
        outer::store(message - 2,
                     outer::udp_checksum_of(outer::add_words(sum, checksum ^ 0xffffU)));
        return true;
    }

    const routing::PortRules& rules_;
    const PreparedPort& port_;
    const routing::HeaderPattern& pattern_;
    std::uint32_t tag_;  // bytes of the VLAN tag
    bool verifies_;
};

template <Family kFamily, bool kByPattern>
[[gnu::noinline]] POSTHASTE_AVX2_AES LaneMask accept_headers(FastBurst& fast,
                                                             LaneMask lanes,
                                                             Kinds& kinds) noexcept {
    return HeaderCheck<kFamily, kByPattern>(fast).run(fast, lanes, kinds);
}

// The lanes with the ethertype of IPv6.
LaneMask over_ipv6(const FastBurst& fast) noexcept {
    const std::uint32_t at = outer::kEthertype + (fast.port.rules.vlan != 0 ? outer::kTagBytes : 0);
    std::uint64_t lanes = 0;
    for (const unsigned lane : fast.open) {
        const bool is = load_be16(bytes_of(fast.burst.frame[lane]) + at) == outer::kEthertypeIpv6;
        lanes |= std::uint64_t{is} << lane;
    }
    return LaneMask(lanes);
}

// A bit for each of eight kinds that has `value` in the bits of `mask`.
[[nodiscard]] POSTHASTE_IN_LOOP std::uint64_t kinds_with(__m256i kinds,
                                                         std::uint32_t mask,
                                                         std::uint32_t value) noexcept {
    const __m256i same =
        _mm256_cmpeq_epi32(_mm256_and_si256(kinds, _mm256_set1_epi32(static_cast<int>(mask))),
                           _mm256_set1_epi32(static_cast<int>(value)));
    return static_cast<std::uint32_t>(_mm256_movemask_ps(_mm256_castsi256_ps(same)));
}

// Leaves other kinds to the stages. Returns the lanes with TLVs. There is no branch for each frame,
// since the CPU could not predict it.
POSTHASTE_IN_LOOP LaneMask sort_by_kind(FastBurst& fast, const Kinds& kinds) noexcept {
    using routing::Addressing;
    using routing::Type;
    constexpr std::uint32_t kKind = 0x0f00ff00;
    constexpr std::uint32_t kLength = 0x0f;
    constexpr std::uint32_t kAgent = kind_of(Type::message, Addressing::agent);
    constexpr std::uint32_t kAny = kind_of(Type::message, Addressing::capability_any);
    std::uint64_t to_agents = 0;
    std::uint64_t sticky = 0;
    std::uint64_t bare = 0;
    const auto end = static_cast<unsigned>(std::bit_width(fast.open.bits()));
    for (unsigned first = 0; first < end; first += 8) {
        const __m256i eight = load_256(&kinds[first]);
        to_agents |= kinds_with(eight, kKind, kAgent) << first;
        sticky |= kinds_with(eight, kKind | 0xf0000000, kAny) << first;
        bare |= kinds_with(eight, kLength, kHeaderBytesMin / 16) << first;
    }
    fast.to_agents = LaneMask(to_agents);
    fast.anycast = fast.sticky = LaneMask(sticky);
    for (const unsigned lane : fast.open - LaneMask(to_agents | sticky)) {
        const std::uint32_t kind = kinds[lane] & kKind;
        if (kind == kAny) {
            fast.anycast.set(lane);
        } else if (kind == kind_of(Type::heartbeat, Addressing::agent) && fast.port.rules.edge &&
                   fast.header(lane).destination == routing::kRouterId) {
            fast.heartbeats.set(lane);
        } else {
            const bool to_all = kind == kind_of(Type::message, Addressing::capability_all);
            fast.leave(LaneMask::of(lane), to_all ? SlowReason::multicast : SlowReason::headers);
        }
    }
    return fast.open - LaneMask(bare);
}

// The stage `capability` hashes a name that the worker does not know, and remembers it.
void check_tlvs(FastBurst& fast, unsigned lane) noexcept {
    const WireHeader& header = fast.header(lane);
    if (header.header_bytes() < kHeaderBytesMin) [[unlikely]] {
        return fast.leave(LaneMask::of(lane), SlowReason::headers);
    }
    routing::TlvReader tlvs(
        {fast.burst.message[lane] + kHeaderBytesMin, header.header_bytes() - kHeaderBytesMin});
    while (tlvs.next()) {
        if (tlvs.type() == static_cast<std::uint8_t>(routing::Tlv::capability_name) &&
            fast.anycast.has(lane)) {
            if (fast.named.has(lane) || !fast.tables.names.knows(header.destination, tlvs.value()))
                [[unlikely]] {
                return fast.leave(LaneMask::of(lane), SlowReason::destination);
            }
            fast.named.set(lane);
        }
    }
    if (!tlvs.ok()) [[unlikely]] {
        fast.leave(LaneMask::of(lane), SlowReason::headers);
    }
}

}  // namespace

POSTHASTE_AVX2_AES void check_headers(FastBurst& fast) noexcept {
    const routing::PortRules& rules = fast.port.rules;
    Kinds kinds;
    LaneMask accepted;
    if (rules.ipv6_count > 0) {
        fast.ipv6 = over_ipv6(fast);
        if (fast.ipv6.any()) {
            accepted = accept_headers<Family::ipv6, false>(fast, fast.ipv6, kinds);
        }
    }
    if (const LaneMask rest = fast.open - fast.ipv6; rest.any() && rules.ipv4_count > 0) {
        accepted |= fast.forwarding.prepared[fast.burst.ingress].ipv4_pattern.has_addresses()
                        ? accept_headers<Family::ipv4, true>(fast, rest, kinds)
                        : accept_headers<Family::ipv4, false>(fast, rest, kinds);
    }
    fast.leave(fast.open - accepted, SlowReason::headers);
    for (const unsigned lane : sort_by_kind(fast, kinds)) {
        check_tlvs(fast, lane);
    }
}

}  // namespace posthaste::dataplane
