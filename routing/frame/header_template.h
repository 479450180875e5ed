// SPDX-License-Identifier: BSD-3-Clause
// Header templates: all that is the same in the outer headers of messages that leave from one
// address of a port. write() adds the next hop, subtracts a hop, and updates the checksums (RFC
// 1624, equation 3, modulo 0xffff). It writes the same bytes as rewrite_frame(), in fewer
// instructions.
//
// The UDP header must lie before the message header. The new outer header has no VLAN tag and ends
// there, whatever the old one was. `old_addresses` is the sum of the old IP addresses in memory
// order, below 2^34. The control thread builds templates; write() needs AVX2.
#pragma once

#include <immintrin.h>

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>

#include "routing/base/simd.h"
#include "routing/frame/frame.h"
#include "routing/frame/outer_layout.h"

namespace posthaste::routing {

// A port as the source of messages.
struct MessageSource {
    Mac mac;
    IpAddress ip;
    std::uint16_t udp_port = 0;     // 0: the source port is kept
    std::uint16_t added_flags = 0;  // the messages must not have them yet
};

class Ipv4Template {
  public:
    static constexpr std::size_t kOuterBytes = outer_bytes(Family::ipv4, false);

    Ipv4Template() = default;
    explicit Ipv4Template(const MessageSource& source) noexcept;

    // `hop`: IP address, MAC address and UDP port as in a NextHop; its last four bytes are ignored.
    // The first four bytes of the IPv4 header must be in their place.
    [[gnu::always_inline]] POSTHASTE_AVX2 inline void write(
        std::uint8_t* message, __m128i hop, std::uint64_t old_addresses) const noexcept {
        using outer::load;
        using outer::store;
        std::uint8_t* const frame = message - kOuterBytes;
        const std::uint64_t ip = static_cast<std::uint32_t>(_mm_cvtsi128_si32(hop));
        const auto port = static_cast<std::uint64_t>(_mm_extract_epi16(hop, 5));
        const std::uint64_t checksum = load<std::uint16_t>(frame + 40);
        const std::uint64_t change = udp_change_ + old_addresses + checksum +
                                     (load<std::uint32_t>(frame + 34) & replaced_ports_) - ip -
                                     port;
        const std::uint32_t kept_sum =
            std::uint32_t{load<std::uint16_t>(frame + 14)} + load<std::uint16_t>(frame + 16);
        const std::uint32_t ip_sum = add_32(static_cast<std::uint32_t>(ip), ip_sum_ + kept_sum);
        const __m256i addresses = _mm256_broadcastsi128_si256(hop);
        write_half(frame, 0, addresses);
        write_half(frame, 32, addresses);
        store(frame + 24, static_cast<std::uint16_t>(~((ip_sum + std::rotl(ip_sum, 16)) >> 16)));
        if (checksum != 0) [[likely]] {
            store(frame + 40, outer::fold(change));
        }
    }

  private:
    using Head = std::array<std::uint8_t, 64>;

    // Which byte of the next hop belongs at each place, for each half by itself. 0x80: none.
    alignas(32) static constexpr Head kPlaces = [] {
        Head places{};
        places.fill(0x80);
        for (std::uint8_t i = 0; i < 6; ++i) {
            places[i] = 4 + i;  // MAC address
        }
        for (std::uint8_t i = 0; i < 4; ++i) {
            places[30 + i] = i;  // IP address
        }
        places[36] = 10;  // UDP port
        places[37] = 11;
        return places;
    }();

    // With end-around carry: 2^32 = 1 modulo 0xffff.
    [[nodiscard]] static std::uint32_t add_32(std::uint32_t a, std::uint32_t b) noexcept {
        const std::uint32_t sum = a + b;
        return sum + (sum < b ? 1 : 0);
    }

    // The bytes that the frame keeps, plus those of the template, plus those of the next hop.
    [[gnu::always_inline]] POSTHASTE_AVX2 inline void write_half(std::uint8_t* frame,
                                                                 std::size_t at,
                                                                 __m256i addresses) const noexcept {
        const __m256i kept = _mm256_and_si256(load_256(frame + at), load_256(&kept_[at]));
        const __m256i same = _mm256_add_epi8(kept, load_256(&added_[at]));
        _mm256_storeu_si256(
            reinterpret_cast<__m256i*>(frame + at),
            _mm256_or_si256(same, _mm256_shuffle_epi8(addresses, load_256(&kPlaces[at]))));
    }

    alignas(32) Head kept_{};   // mask
    alignas(32) Head added_{};  // to each byte
    std::uint64_t udp_change_ = 0;
    std::uint32_t ip_sum_ = 0;          // of the constant fields of the IPv4 header, folded
    std::uint32_t replaced_ports_ = 0;  // mask
};

class Ipv6Template {
  public:
    static constexpr std::size_t kOuterBytes = outer_bytes(Family::ipv6, false);

    Ipv6Template() = default;
    explicit Ipv6Template(const MessageSource& source) noexcept;

    // `port` is in wire order. The frame must have a UDP checksum.
    [[gnu::always_inline]] inline void write(std::uint8_t* message,
                                             const Mac& mac,
                                             const IpAddress& ip,
                                             std::uint16_t port,
                                             std::uint64_t old_addresses,
                                             std::uint8_t traffic_class) const noexcept {
        using outer::load;
        using outer::store;
        std::uint8_t* const frame = message - kOuterBytes;
        const std::uint8_t* const to = ip.bytes.data();
        const auto ports = load<std::uint32_t>(frame + 54);
        const auto length = load<std::uint16_t>(frame + 58);
        const std::uint64_t address =
            outer::halves(outer::add_words(load<std::uint64_t>(to), load<std::uint64_t>(to + 8)));
        const std::uint64_t change = udp_change_ + old_addresses + load<std::uint16_t>(frame + 60) +
                                     (ports & replaced_ports_) - address - port;
        store(frame + 6, load_128(&head_[0]));
        store(frame + 22, load_128(&head_[16]));
        store(frame + 38, load_128(to));
        store(frame, mac);
        store(frame + 14, outer::ipv6_start(traffic_class));
        store(frame + 18, length);
        store(frame + 54, (ports & ~replaced_ports_) | source_port_ | std::uint32_t{port} << 16);
        store(frame + 60, outer::fold(change));
        store(message + 6, load<std::uint32_t>(message + 6) + header_change_);
    }

  private:
    std::array<std::uint8_t, 32> head_{};  // from the source MAC address to the source IP address
    std::uint64_t udp_change_ = 0;
    std::uint32_t replaced_ports_ = 0;  // mask
    std::uint32_t source_port_ = 0;
    std::uint32_t header_change_ = 0;  // of priority, hop limit and flags
};

}  // namespace posthaste::routing
