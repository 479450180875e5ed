// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/fast_path/headers.h"

#include <bit>

#include "dataplane/stages/segments.h"
#include "routing/frame/reading.h"

namespace posthaste::dataplane {

namespace {

namespace outer = routing::outer;
using outer::load;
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
          tag_(rules_.vlan != 0 ? outer::kTagBytes : 0) {}

    // Returns the lanes that it accepts.
    POSTHASTE_IN_LOOP LaneMask run(FastBurst& fast, LaneMask lanes, Kinds& kinds) const noexcept {
        static constexpr std::array kSource = {source_bytes(false, kFamily),
                                               source_bytes(true, kFamily)};
        const __m256i source_mask = load_256(kSource[tag() != 0 ? 1 : 0].data());
        const bool finds_senders =
            fast.port.role == Role::edge && fast.port.source_check != SourceCheck::off;
        const HomeLines lines(fast.index);
        Burst& burst = fast.burst;
        __m256i last_host = _mm256_set1_epi8(-1);  // no host: a group address
        __m256i last_sender = _mm256_setzero_si256();
        LaneMask refused;
        LaneMask runs;
        for (const unsigned lane : lanes) {
            const rte_mbuf& buffer = *burst.frame[lane];
            std::uint8_t* const message = bytes_of(burst.frame[lane]) + tag() + kOuter;
            const __m256i host = load_256(message - kOuter);
            if (!matches(host, message) || !has_lengths(buffer, message)) [[unlikely]] {
                refused.set(lane);
                continue;
            }
            burst.message[lane] = message;
            fast.bytes[lane] = static_cast<std::uint16_t>(buffer.data_len - tag() - kOuter);
            kinds[lane] = load<std::uint32_t>(message + offsetof(WireHeader, version_length));
            burst.performative[lane] = message[offsetof(WireHeader, performative)];
            const __m128i id = load_128(message + offsetof(WireHeader, source));
            if (routing::same_128(id, load_128(message + offsetof(WireHeader, destination))))
                [[unlikely]] {
                refused.set(lane);
                continue;
            }
            const __m256i sender =
                kIpv4 ? _mm256_zextsi128_si256(id) : _mm256_set_m128i(load_128(message - 40), id);
            const __m256i other =
                _mm256_or_si256(_mm256_xor_si256(sender, last_sender),
                                _mm256_and_si256(_mm256_xor_si256(host, last_host), source_mask));
            last_sender = sender;
            last_host = host;
            if (_mm256_testz_si256(other, other) == 0) {
                runs.set(lane);
                if (finds_senders) [[likely]] {
                    fast.sender_line[lane] = lines.fetch(id);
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
        const std::uint8_t* const expected = pattern_.expected();
        const __m256i wrong =
            _mm256_or_si256(_mm256_and_si256(_mm256_xor_si256(first, load_256(expected)),
                                             load_256(pattern_.mask())),
                            _mm256_and_si256(_mm256_xor_si256(second, load_256(expected + kSecond)),
                                             load_256(pattern_.mask() + kSecond)));
        if (_mm256_testz_si256(wrong, wrong) == 0 || message[offsetof(WireHeader, hop_limit)] == 0)
            [[unlikely]] {
            return false;
        }
        return kByPattern || is_for_port(message);
    }

    [[nodiscard]] POSTHASTE_IN_LOOP bool is_for_port(const std::uint8_t* message) const noexcept {
        const std::uint64_t mac = load<std::uint64_t>(message - kOuter - tag()) << 16 >> 16;
        if (mac != port_.accepted_macs[kIpv4 ? 1 : 2] && mac != port_.accepted_macs[0]) {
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

    // Whether the IP, UDP and message headers all end with the one segment of the frame.
    // check_tlvs() refuses a message header that is too short.
    [[nodiscard]] POSTHASTE_IN_LOOP bool has_lengths(const rte_mbuf& buffer,
                                                     const std::uint8_t* message) const noexcept {
        constexpr int kIp =
            outer::kEthernetBytes + (kIpv4 ? 0 : outer::kIpv6Bytes);  // where it counts from
        const std::uint8_t* const ip_length =
            message - kOuter + outer::kEthernetBytes + (kIpv4 ? 2 : 4);
        // From the UDP length on, with the IP length instead of the UDP checksum.
        const __m128i fields =
            _mm_insert_epi16(load_128(message - 4), load<std::int16_t>(ip_length), 1);
        // The UDP length, the IP length, and the payload length plus 16 times the byte that has
        // version and header length.
        const __m128i lengths = _mm_madd_epi16(
            _mm_shuffle_epi8(
                fields, _mm_setr_epi8(1, 0, -1, -1, 3, 2, -1, -1, 15, 14, 6, -1, -1, -1, -1, -1)),
            _mm_setr_epi16(1, 0, 1, 0, 1, 16, 0, 0));
        const __m128i ends = _mm_add_epi16(
            lengths,
            _mm_add_epi16(_mm_setr_epi32(kOuter - outer::kUdpBytes,
                                         kIp,
                                         static_cast<int>(kOuter) - routing::kVersion * 256,
                                         0),
                          _mm_set1_epi16(static_cast<short>(tag()))));
        const __m128i wrong =
            _mm_xor_si128(ends, _mm_set1_epi16(static_cast<short>(buffer.data_len)));
        return __builtin_expect(
            _mm_testz_si128(wrong, _mm_setr_epi32(0xffff, 0xffff, 0xffff, 0)) != 0 &&
                buffer.nb_segs == 1,
            true);
    }

    const routing::PortRules& rules_;
    const PreparedPort& port_;
    const routing::HeaderPattern& pattern_;
    std::uint32_t tag_;  // bytes of the VLAN tag
};

template <Family kFamily, bool kByPattern>
[[gnu::noinline]] POSTHASTE_AVX2_AES LaneMask accept_headers(FastBurst& fast,
                                                             LaneMask lanes,
                                                             Kinds& kinds) noexcept {
    return HeaderCheck<kFamily, kByPattern>(fast).run(fast, lanes, kinds);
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
    if (rules.ipv4_count > 0) {
        accepted = fast.forwarding.prepared[fast.burst.ingress].ipv4_pattern.has_addresses()
                       ? accept_headers<Family::ipv4, true>(fast, fast.open, kinds)
                       : accept_headers<Family::ipv4, false>(fast, fast.open, kinds);
    }
    if (accepted != fast.open && rules.ipv6_count > 0) {
        fast.ipv6 = accept_headers<Family::ipv6, false>(fast, fast.open - accepted, kinds);
        accepted |= fast.ipv6;
    }
    fast.leave(fast.open - accepted, SlowReason::headers);
    const LaneMask with_tlvs = sort_by_kind(fast, kinds);
    for (const unsigned lane : with_tlvs& fast.anycast) {
        if (fast.burst.message[lane][kHeaderBytesMin] ==
            static_cast<std::uint8_t>(routing::Tlv::capability_name)) {
            fast.tables.names.prefetch(fast.header(lane).destination);
        }
    }
    for (const unsigned lane : with_tlvs) {
        check_tlvs(fast, lane);
    }
}

}  // namespace posthaste::dataplane
